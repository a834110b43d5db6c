/** A set of short-lived objects, in the order of insertion. Delete nothing while iterating. */
export interface TransientSet<T> extends Iterable<T> {
  readonly size: number;
  has(member: T): boolean;
  add(member: T): void;
  delete(member: T): void;
}

/**
 * Its members can be freed while they are young. When V8 resizes a `Set`, the old table keeps its
 * members and points to the new one. Once one table is in the old generation, that chain keeps
 * every later member alive until a full collection. Copying the set ends the chain.
 */
export function transientSet<T>(): TransientSet<T> {
  let members = new Set<T>();
  let deletions = 0;
  const set = {
    size: 0,
    has: (member: T): boolean => members.has(member),
    add(member: T): void {
      set.size = members.add(member).size;
    },
    delete(member: T): void {
      members.delete(member);
      set.size = members.size;
      // One copied member for each deletion, at most.
      if (++deletions < set.size) return;
      members = new Set(members);
      deletions = 0;
    },
    [Symbol.iterator]: (): Iterator<T> => members.values(),
  };
  return set;
}
