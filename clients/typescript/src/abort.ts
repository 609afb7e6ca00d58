// Cancellation. Node.js warns when a signal has over ten listeners, so all users of a signal share one.

type Signals = readonly (AbortSignal | undefined)[];
type Action = (reason: unknown) => void;

const actions = new WeakMap<AbortSignal, Set<Action>>();

function actionsOf(signal: AbortSignal): Set<Action> {
  let all = actions.get(signal);
  if (all === undefined) {
    const created = (all = new Set());
    actions.set(signal, created);
    signal.addEventListener("abort", () => created.forEach((action) => action(signal.reason)), { once: true });
  }
  return all;
}

/** Calls `action` once when one of the signals aborts, or at once if one has. Returns a function that cancels this. */
export function onAbort(signals: Signals, action: Action): () => void {
  const aborted = signals.find((signal) => signal?.aborted);
  if (aborted) {
    action(aborted.reason);
    return () => undefined;
  }
  const sets = signals.flatMap((signal) => (signal ? [actionsOf(signal)] : []));
  const cancel = () => sets.forEach((set) => set.delete(once));
  const once: Action = (reason) => {
    cancel();
    action(reason);
  };
  sets.forEach((set) => set.add(once));
  return cancel;
}

/** Settles like `work`, or rejects as soon as one of the signals aborts. */
export function abortable<T>(work: Promise<T>, signals: Signals): Promise<T> {
  return new Promise((resolve, reject) => {
    work.then(resolve, reject).finally(onAbort(signals, reject));
  });
}
