// A counter in AssemblyScript. The name of witan1.ts is the module from which its functions are imported.

import { get, output, put } from "./witan1";

export function increment(): void {
  const key = String.UTF8.encode("count");
  const count = new Uint64Array(1);
  // An absent key leaves the 0.
  get(changetype<usize>(key), key.byteLength, count.dataStart, count.byteLength);
  count[0] += 1;
  put(changetype<usize>(key), key.byteLength, count.dataStart, count.byteLength);
  output(count.dataStart, count.byteLength);
}
