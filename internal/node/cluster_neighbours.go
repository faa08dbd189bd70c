package node

import (
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/relay"
	"github.com/holdfast-io/holdfast/internal/node/driver"
)

// neighbours connects a log group of a cluster with the others.
type neighbours struct {
	relay *relay.Relay
	joint *driver.Joint
}

// newBuffer returns the buffer of a log group, and partition.Config.Tie for its loops. The receiver may be nil.
func (n *neighbours) newBuffer(h host.Host, c *partition.Committer) (*driver.Buffer, func(msg.Partition) msg.Epoch) {
	if _, joint := h.Log().(host.JointLog); n == nil || !joint {
		return driver.NewBuffer(c), nil
	}
	buffer, identity := n.joint.NewBuffer(c), h.Identity()
	return buffer, func(p msg.Partition) msg.Epoch {
		if epoch := n.relay.Local(p); epoch != 0 && n.joint.Tie(buffer, identity.GroupOf(p), epoch) {
			return epoch
		}
		return 0
	}
}

// send sends a command to another log group.
func (n *neighbours) send(r *partition.Routed) {
	if r.Tied != 0 {
		n.relay.Pass(r.Partition, r.Tied, r.Command)
		return
	}
	n.relay.Command(r.Partition, r.Command)
}
