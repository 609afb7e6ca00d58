import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import globals from "globals";
import typescript from "typescript-eslint";

const EXPLORER = "rpc/explorer/**";

export default defineConfig(
  js.configs.recommended,
  { files: ["**/*.{ts,mts,cts}"], extends: [typescript.configs.recommended] },
  { files: [EXPLORER], languageOptions: { globals: globals.browser } },
  { ignores: [EXPLORER], languageOptions: { globals: globals.node } },
);
