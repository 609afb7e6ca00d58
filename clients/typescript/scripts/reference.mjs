// Generates API.md from the built declarations and their doc comments. TypeDoc cannot load TypeScript 7.

import { writeFileSync } from "node:fs";
import { argv } from "node:process";
import { fileURLToPath } from "node:url";
import { SyntaxKind } from "typescript/unstable/ast";
import { API, SymbolFlags } from "typescript/unstable/sync";

/** @typedef {import("typescript/unstable/sync").Checker} Checker */
/** @typedef {import("typescript/unstable/ast").Node} Node */
/** @typedef {{ name: string, symbol: import("typescript/unstable/sync").Symbol, nodes: Node[] }} Export */

const path = (/** @type {string} */ relative) => fileURLToPath(new URL(`../${relative}`, import.meta.url));
export const REFERENCE = path("API.md");

const HEAD = `# API reference

Generated from the package's declarations by \`npm run reference\`; do not edit. The [README](README.md) has examples.
The namespace \`Rpc\` has the types of the [JSON-RPC reference](../../docs/rpc.md).`;
/** TypeScript's flags NoTruncation and InTypeAlias. */
const EXPANDED = 1 | (1 << 23);

/** @type {[title: string, holds: (item: Export) => boolean][]} */
const SECTIONS = [
  ["The client", ({ name }) => name === "Witan"],
  ["Errors", ({ name, symbol }) => name.endsWith("Error") && Boolean(symbol.flags & SymbolFlags.Class)],
  ["Classes", ({ symbol }) => Boolean(symbol.flags & SymbolFlags.Class)],
  ["Functions and constants", ({ symbol }) => Boolean(symbol.flags & SymbolFlags.Value)],
  ["Types", () => true],
];

/** @returns {string} The content of API.md. */
export function reference() {
  const api = new API({ cwd: path("") });
  try {
    // The tests import both entry points from dist, so their project holds the declarations.
    const config = path("test/tsconfig.json");
    const project = api.updateSnapshot({ openProjects: [config] }).getProject(config);
    const exportsOf = (/** @type {string} */ file) => exportsIn(project.checker, project.program.getSourceFile(path(file)));
    const section = (/** @type {string} */ title, /** @type {Export[]} */ items) => [
      `## ${title}`,
      items.length > 1 ? items.map(({ name }) => `[\`${name}\`](#${anchors.get(name)})`).join(", ") : "",
      ...items.flatMap((item) => entry(project.checker, item)),
    ];
    const main = exportsOf("dist/index.d.ts");
    const groups = SECTIONS.map(([title], index) => [title, main.filter((item) => SECTIONS.findIndex(([, holds]) => holds(item)) === index)]);
    groups.push(["witan-client/testing", exportsOf("dist/testing/index.d.ts")]);
    const anchors = new Map(groups.flatMap(([, items]) => items.map((item) => [item.name, headingOf(item).toLowerCase().replace(" ", "-")])));
    return `${[HEAD, ...groups.flatMap(([title, items]) => section(title, items))].filter(Boolean).join("\n\n")}\n`;
  } finally {
    api.close();
  }
}

/** @type {(checker: Checker, file: Node) => Export[]} */
function exportsIn(checker, file) {
  return checker
    .getExportsOfModule(checker.getSymbolAtLocation(file))
    .map((alias) => ({ name: alias.name, symbol: alias.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias }))
    .filter(({ symbol }) => !(symbol.flags & SymbolFlags.ValueModule))
    .map((item) => ({ ...item, nodes: item.symbol.declarations.map((declaration) => declaration.resolve()) }))
    .sort((one, other) => (one.name.toLowerCase() < other.name.toLowerCase() ? -1 : 1));
}

/** The kind keeps the anchors of `scan` and `Scan` apart. @type {(item: Export) => string} */
function headingOf({ name, symbol: { flags } }) {
  const kinds = { class: SymbolFlags.Class, function: SymbolFlags.Function, const: SymbolFlags.Variable, type: SymbolFlags.Type };
  return `${Object.keys(kinds).find((kind) => flags & kinds[kind])} ${name}`;
}

/** @type {(checker: Checker, item: Export) => string[]} */
function entry(checker, item) {
  const { name, symbol, nodes } = item;
  const [node] = nodes;
  const heading = `### ${headingOf(item)}`;
  if (node.kind === SyntaxKind.ClassDeclaration) return [heading, ...classEntry(name, node)];
  if (node.kind === SyntaxKind.InterfaceDeclaration) return [heading, docOf(node), ...interfaceEntry(checker, item)];
  // The wire types derive from their codecs, which say nothing to a reader.
  const isDerived = node.getText().includes("ValueOf<");
  const expanded = () => `type ${name} = ${checker.typeToString(checker.getDeclaredTypeOfSymbol(symbol), undefined, EXPANDED)};`;
  return [heading, docOf(node), code(isDerived ? expanded().replaceAll("<ArrayBufferLike>", "") : nodes.map(textOf).join("\n"))];
}

/** @type {(name: string, node: Node) => string[]} */
function classEntry(name, node) {
  const members = node.members.filter((member) => !/^(#private|private )/.test(member.getText()) && !docOf(member).includes("@internal"));
  const base = /^class \w+(?:<\w+>)? extends (\w+)/.exec(textOf(node))?.[1];
  const properties = members.filter((member) => member.kind === SyntaxKind.PropertyDeclaration && member.name.text !== "name");
  const functions = members.filter((member) => member.kind !== SyntaxKind.PropertyDeclaration && !(base && member.kind === SyntaxKind.Constructor));
  return [
    docOf(node),
    base ? `Extends \`${base}\`.` : "",
    table(properties),
    ...functions.flatMap((member) => [`#### ${member.name ? `${name}.${member.name.getText()}` : `new ${name}`}`, code(textOf(member)), docOf(member)]),
  ];
}

/** Lists inherited members too, because some bases are not exported. @type {(checker: Checker, item: Export) => string[]} */
function interfaceEntry(checker, { symbol, nodes: [node] }) {
  const members = checker.getPropertiesOfType(checker.getDeclaredTypeOfSymbol(symbol)).flatMap(({ declarations }) => declarations.slice(0, 1));
  const own = members.filter((member) => !member.path.includes("/node_modules/")).map((member) => member.resolve());
  const protocols = (node.heritageClauses ?? []).flatMap(({ types }) => types.map(textOf)).filter((base) => base.startsWith("Async"));
  return [...protocols.map((base) => `Extends \`${base}\`.`), table(own)];
}

/** @type {(members: Node[]) => string} */
function table(members) {
  const cell = (/** @type {string} */ text) => text.replace(/\s+/g, " ").replaceAll("|", "\\|");
  const signature = (/** @type {Node} */ member) => textOf(member).replace(/\/\*\*.*?\*\//gs, "").replace(/^readonly |;$/g, "").replace(/(\?:.*) \| undefined$/, "$1");
  const rows = members.map((member) => `| \`${cell(signature(member))}\` | ${cell(docOf(member))} |`);
  return rows.length > 0 ? ["| Member | Description |", "|---|---|", ...rows].join("\n") : "";
}

/** @type {(node: Node) => string} */
function docOf(node) {
  const owner = node.kind === SyntaxKind.VariableDeclaration ? node.parent.parent : node;
  const leading = owner.getFullText().slice(0, owner.getLeadingTriviaWidth());
  return (/\/\*\*(.*?)\*\/\s*$/s.exec(leading)?.[1] ?? "").replace(/^ *\* ?/gm, "").trim();
}

const textOf = (/** @type {Node} */ node) => node.getText().replace(/^export (declare )?/, "");
const code = (/** @type {string} */ text) => `\`\`\`ts\n${text}\n\`\`\``;

if (argv[1] === fileURLToPath(import.meta.url)) writeFileSync(REFERENCE, reference());
