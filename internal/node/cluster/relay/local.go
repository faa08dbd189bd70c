package relay

import "github.com/holdfast-io/holdfast/internal/msg"

// Local returns the epoch of the partition's log group if its route leads to this node, and otherwise 0.
func (r *Relay) Local(p msg.Partition) msg.Epoch {
	if t := r.groupOf(p).local(); t != nil {
		return t.epoch
	}
	return 0
}

// Pass is Command for a message or an acknowledgement that only one opening at this node may get. If
// that is no longer the route, Pass drops the command, and the next route makes up for it.
func (r *Relay) Pass(p msg.Partition, epoch msg.Epoch, c msg.Command) {
	if t := r.groupOf(p).local(); t != nil && t.epoch == epoch {
		t.command(p, c)
	}
}
