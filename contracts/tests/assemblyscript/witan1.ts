// The functions of the ledger that the counter uses.

export declare function get(key: usize, keyLength: i32, out: usize, capacity: i32): i32;
export declare function put(key: usize, keyLength: i32, value: usize, length: i32): void;
export declare function output(output: usize, length: i32): void;
