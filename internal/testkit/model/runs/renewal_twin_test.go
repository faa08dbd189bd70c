//go:build integration

package runs

import (
	"fmt"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// chatState is the state of a run, and of its twin.
type chatState struct {
	Input      int // the line that has started the run
	Tenant     string
	Heard      int
	terminated bool
}

func (s *chatState) String() string {
	if s.terminated {
		return "cancelled"
	}
	return fmt.Sprintf("input %d, tenant %s, %d messages", s.Input, s.Tenant, s.Heard)
}

// chatTwin predicts the responses of an ID that has one run at a time.
type chatTwin struct {
	hasRun   bool
	open     *chatState         // nil if no run is open
	accepted map[int]*chatState // by line: the run of a start, or its state after a request
}

func (c *chatTwin) refusal(accepted *chatState) string {
	switch {
	case accepted != nil:
		return ""
	case c.hasRun:
		return "conflict"
	}
	return "not_found"
}

// predict applies a request to the twin. It returns nil if the request is refused.
func (c *chatTwin) predict(n *script.Node) *chatState {
	if known := c.accepted[n.Line]; known != nil || n.Op == "nudge" && c.open == nil {
		return known
	}
	if c.open == nil {
		c.open = &chatState{Input: n.Line, Tenant: strconv.Itoa(n.Line)}
		c.hasRun = true
	}
	c.accepted[n.Line] = c.open
	if n.Op != "open" {
		c.open.Heard++
		c.accepted[n.Line] = new(*c.open)
	}
	if n.Has("last") {
		c.open = nil
	}
	return c.accepted[n.Line]
}
