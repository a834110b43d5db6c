/**
 * A set of short-lived objects, which the garbage collector can free while they are young.
 *
 * When V8 resizes a `Set`, the old table keeps its members and points to the new one. Once one
 * table is in the old generation, that chain keeps every later member alive until a full
 * collection. Copying the set ends the chain. Delete nothing while iterating.
 */
export class TransientSet<T> implements Iterable<T> {
  private members = new Set<T>();
  private deletions = 0;

  get size(): number {
    return this.members.size;
  }

  has(member: T): boolean {
    return this.members.has(member);
  }

  add(member: T): void {
    this.members.add(member);
  }

  delete(member: T): void {
    this.members.delete(member);
    // One copied member for each deletion, at most.
    if (++this.deletions < this.members.size) return;
    this.members = new Set(this.members);
    this.deletions = 0;
  }

  [Symbol.iterator](): Iterator<T> {
    return this.members.values();
  }
}
