// Describes a package's exports as facts about named subjects, in the format of compat/surface. A fact that starts with
// "requires" is a demand on the user, which must not be added to a released subject. Any other must not disappear.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  API,
  type Checker,
  type Signature,
  SignatureKind,
  type Symbol as TsSymbol,
  SymbolFlags,
  type Type,
} from "typescript/unstable/sync";

export type Facts = Record<string, string[]>;

/** What a user of `released` would find broken in `current`. */
export function breaks(released: Facts, current: Facts): string[] {
  const isDemand = (fact: string) => fact.startsWith("requires ");
  return Object.entries(released).flatMap(([subject, before]) => {
    const now = current[subject];
    if (!now) return [`${subject}: removed`];
    const lost = before.filter((fact) => !isDemand(fact) && !now.includes(fact));
    const added = now.filter((fact) => isDemand(fact) && !before.includes(fact));
    return [...lost.map((fact) => `${subject}: lost \`${fact}\``), ...added.map((fact) => `${subject}: now ${fact}`)];
  });
}

/** The entry points and exports of the package in `folder`. */
export function factsOf(folder: string): Facts {
  const api = new API({ cwd: folder });
  try {
    const config = join(folder, "tsconfig.json");
    const project = api.updateSnapshot({ openProjects: [config] }).getProject(config);
    const index = project?.program.getSourceFile(join(folder, "src/index.ts"));
    const entry = index && project?.checker.getSymbolAtLocation(index);
    assert.ok(project && entry, `${folder} has no src/index.ts`);
    const walk = new Walk(project.checker);
    const manifest = JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Record<string, unknown>;
    for (const key of ["name", "type", "exports"]) walk.json(`package.json ${key}`, manifest[key]);
    walk.module(entry);
    return Object.fromEntries([...walk.facts].map(([subject, facts]) => [subject, [...facts].sort()]));
  } finally {
    api.close();
  }
}

/** Whether a symbol is declared by the package, and not by the language or a dependency. */
function isOwn(symbol: TsSymbol): boolean {
  return !symbol.declarations.some((declaration) => declaration.path.includes("/node_modules/"));
}

/** Whether programs read the value at `path`. They write the `params` of a method, wherever those are declared. */
function isRead(path: string, isInput: boolean): boolean {
  return !isInput && !/\.params\b/.test(path);
}

class Walk {
  readonly facts = new Map<string, Set<string>>();
  readonly #checker: Checker;
  /** Exported types are described once, and referred to by name elsewhere. */
  readonly #exported = new Map<number, { name: string; symbol: TsSymbol }>();
  /** Exported types that occur in parameters: programs build them, so they can't gain a required member. */
  readonly #inputs = new Set<number>();
  readonly #open = new Set<number>();

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  json(path: string, value: unknown): void {
    if (typeof value !== "object" || value === null) return this.#add(path, `is ${String(value)}`);
    for (const [key, inner] of Object.entries(value)) this.json(`${path} ${key}`, inner);
  }

  module(entry: TsSymbol): void {
    const exports = this.#exports(entry, "");
    for (const it of exports) if (it.symbol.flags & SymbolFlags.Type) this.#exported.set(it.symbol.id, it);
    for (const { name, symbol } of exports) {
      if (symbol.flags & SymbolFlags.Value) {
        this.#type(`value ${name}`, this.#checker.getTypeOfSymbol(symbol), false, true);
      }
      if (symbol.flags & SymbolFlags.Type) this.#declared(name, symbol, false);
    }
    // A set's iterator also visits what is added meanwhile. The OpenRPC test judges the requests in `Rpc`.
    for (const id of this.#inputs) {
      const it = this.#exported.get(id);
      if (!it || it.name.startsWith("Rpc.") || it.symbol.flags & SymbolFlags.Class) continue;
      this.#declared(it.name, it.symbol, true);
    }
  }

  #add(subject: string, fact: string): void {
    this.facts.set(subject, (this.facts.get(subject) ?? new Set<string>()).add(fact));
  }

  #exports(module: TsSymbol, prefix: string): { name: string; symbol: TsSymbol }[] {
    return this.#checker.getExportsOfModule(module).flatMap((exported) => {
      const symbol = exported.flags & SymbolFlags.Alias ? this.#checker.getAliasedSymbol(exported) : exported;
      const name = prefix + exported.name;
      return symbol.flags & SymbolFlags.ValueModule ? this.#exports(symbol, `${name}.`) : [{ name, symbol }];
    });
  }

  #declared(name: string, symbol: TsSymbol, isInput: boolean): void {
    this.#type(`type ${name}`, this.#checker.getDeclaredTypeOfSymbol(symbol), isInput, true);
  }

  #type(path: string, type: Type | undefined, isInput: boolean, isDefinition = false): void {
    assert.ok(type && !type.isErrorType(), `${path} has no type`);
    const symbols = [type.getAliasSymbol(), type.getSymbol()];
    const named = symbols.map((symbol) => symbol && this.#exported.get(symbol.id)).find((it) => it);
    if (named && !isDefinition) {
      if (isInput) this.#inputs.add(named.symbol.id);
      return this.#add(path, `is ${named.name}`);
    }
    if (this.#open.has(type.id)) return this.#add(path, "is recursive");
    this.#open.add(type.id);
    this.#structure(path, type, isInput);
    this.#open.delete(type.id);
  }

  #structure(path: string, type: Type, isInput: boolean): void {
    const checker = this.#checker;
    const symbol = type.getSymbol();
    if (type.isUnionType()) {
      this.#add(path, "exists");
      for (const member of type.getTypes() ?? []) this.#type(path + this.#tag(member), member, isInput);
    } else if (type.isTypeReference() && (!symbol || !isOwn(symbol))) {
      this.#add(path, `is ${symbol?.name ?? "tuple"}`);
      checker.getTypeArguments(type).forEach((inner, at) => this.#type(`${path}<${at}>`, inner, isInput));
    } else if (type.isIntersectionType() || (type.isObjectType() && (!symbol || isOwn(symbol)))) {
      this.#object(path, type, isInput);
    } else {
      const text = checker.typeToString(type);
      this.#add(path, `is ${text}`);
      if (isRead(path, isInput) && ["null", "undefined"].includes(text)) {
        this.#add(path, `requires handling ${text}`);
      }
    }
  }

  /** The literal members that name one variant of a union, such as {op=put}. */
  #tag(type: Type): string {
    const symbol = type.getSymbol();
    if (!type.isObjectType() && !type.isIntersectionType()) return "";
    if (symbol && (!isOwn(symbol) || this.#exported.has(symbol.id))) return "";
    const tags = this.#checker.getPropertiesOfType(type).map((member) => {
      const inner = this.#checker.getTypeOfSymbol(member);
      return inner?.isStringLiteralType() ? `{${member.name}=${inner.value}}` : "";
    });
    return tags.sort().join("");
  }

  #object(path: string, type: Type, isInput: boolean): void {
    const checker = this.#checker;
    this.#add(path, "exists");
    for (const member of checker.getPropertiesOfType(type)) {
      // Names of well-known symbols end in an id that differs between runs.
      const name = member.name.replace(/^__(@\w+)@\d+$/, "$1");
      if (!isOwn(member) || name.includes("#") || name === "prototype") continue;
      this.#type(`${path}.${name}`, checker.getTypeOfSymbol(member), isInput);
      const isOptional = (member.flags & SymbolFlags.Optional) !== 0;
      if (isOptional && isRead(`${path}.${name}`, isInput)) this.#add(`${path}.${name}`, "requires handling absence");
      if (!isOptional && isInput) this.#add(path, `requires ${name}`);
    }
    for (const index of checker.getIndexInfosOfType(type)) this.#type(`${path}.*`, index.valueType, isInput);
    for (const [kind, call] of [[SignatureKind.Call, "()"], [SignatureKind.Construct, " new()"]] as const) {
      for (const signature of checker.getSignaturesOfType(type, kind)) this.#signature(path + call, signature, isInput);
    }
  }

  #signature(path: string, signature: Signature, isInput: boolean): void {
    this.#add(path, "exists");
    signature.getParameters().forEach((parameter, at) => {
      this.#type(`${path} parameter ${at}`, this.#checker.getTypeOfSymbol(parameter), !isInput);
      const declaration = parameter.valueDeclaration?.resolve() as Record<string, unknown> | undefined;
      const isOptional = ["questionToken", "initializer", "dotDotDotToken"].some((key) => declaration?.[key]);
      if (!isInput && !isOptional) this.#add(path, `requires parameter ${at}`);
    });
    this.#type(`${path} result`, this.#checker.getReturnTypeOfSignature(signature), isInput);
  }
}
