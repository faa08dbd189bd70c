package postgres

import (
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file tells the next owner of a log group that it has lost frames, so that it repeats no activity with AtMostOnce
// (docs/design/cluster-database.md#lost-commits). A node ends with the first loss that it finds, so its id names that loss.

var _ host.LossyLog = (*group)(nil)

// acquisition is an epoch that this node has acquired, with the losses that it knew then.
type acquisition struct {
	epoch  msg.Epoch
	losses []string
}

// lostFramesPrefix returns the beginning of the notes about a log group.
func lostFramesPrefix(group int) string { return fmt.Sprint(noteLostFrames, group, " ") }

// queueLostFrames stores a loss for some log groups. It replaces their earlier ones, which bounds the notes.
func queueLostFrames(batch *pgx.Batch, witness host.NodeID, groups []int32) {
	name := hex.EncodeToString(witness[:])
	for _, group := range groups {
		prefix := lostFramesPrefix(int(group))
		batch.Queue(deleteNotesSQL+` AND version <> $1 || $2`, prefix, name)
		batch.Queue(addNoteSQL, prefix, name)
	}
}

// addLostFrames takes the text of a note.
func (n *notes) addLostFrames(text string) {
	var group uint16
	var name string
	_, _ = fmt.Sscan(text, &group, &name) // queueLostFrames has written both
	n.lostFrames[group] = append(n.lostFrames[group], name)
}

// Losses implements host.LossyLog.
func (g *group) Losses() []string {
	w := &g.cluster.history.witness
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.acquired[g.number].losses
}

// noteAcquired also remembers the last frame. Its writer may have stopped before a standby gets it.
func (w *witness) noteAcquired(group uint16, a acquisition, last place) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.acquired == nil {
		w.acquired = map[uint16]acquisition{}
	}
	w.acquired[group] = a
	if last.number > 0 {
		w.noteEnd(group, last)
	}
}

// checkLateLosses ends this node if a slower one has reported a loss in a log group that this one already runs. A log
// group learns of losses only when it is loaded.
func (c *Cluster) checkLateLosses(d *host.Directory, read *notes) error {
	w := &c.history.witness
	w.mu.Lock()
	defer w.mu.Unlock()
	for group, names := range read.lostFrames {
		a, ok := w.acquired[group]
		runs := ok && d.Groups[group].Owner == c.self && d.Groups[group].Epoch == a.epoch
		if runs && slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(a.losses, name) }) {
			return c.breakHistory(fmt.Sprintf("another node has found that log group %d has lost frames", group))
		}
	}
	return nil
}
