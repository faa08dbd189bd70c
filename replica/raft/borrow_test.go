package raft

import (
	"testing"
	"time"
)

// The simulator passes messages as values, so an entry that stays in its message has the leader's memory.
func TestEntryStaysInItsMessageOnlyIfApplyBorrowsIt(t *testing.T) {
	for _, borrows := range []bool{false, true} {
		w := newWorld(t, 1, options{nodes: 3})
		id := w.leader()
		leader, follower := w.lists[id].log, w.lists[id%3+1].log
		follower.config.Borrows = borrows
		w.converge(w.ids...)
		w.run(time.Second)

		before := leader.storage.last() - 1
		sent, kept := leader.storage.after(before)[0].Data, follower.storage.after(before)[0].Data

		if stays := &sent[0] == &kept[0]; stays != borrows || string(sent) != string(kept) {
			t.Errorf("with Borrows %t: got %q for %q, in the same memory: %t", borrows, kept, sent, stays)
		}
	}
}
