// `witan-client/testing`: private networks for tests. Unlike the main entry point, it needs Node.js.

export { NetworkError } from "./command.js";
export { type NetworkOptions, type TemporaryNetwork, startNetwork } from "./network.js";
