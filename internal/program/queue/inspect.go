package queue

import "github.com/holdfast-io/holdfast/internal/msg"

// Contents is the state of a queue, for the checks of simulations.
type Contents struct {
	Total  Share
	PerKey Limits           // of the keys that Keys does not have
	Keys   map[string]Share // those with data
	Paused bool
}

// Share has the limits that apply to a queue or a key, and its tickets.
type Share struct {
	Limits
	Running, Waiting int
}

// Key returns the share of a key.
func (c *Contents) Key(name string) Share {
	if s, found := c.Keys[name]; found {
		return s
	}
	return Share{Limits: c.PerKey}
}

// Inspect reads all keys of a queue. The limits are those of its last turn, and zero before its first one.
func Inspect(snapshot *msg.Snapshot) (*Contents, error) {
	var s state
	s.load(snapshot)
	c := &Contents{Total: Share{s.settings.total(), s.root.Running, s.root.Waiting}, PerKey: s.settings.perKey(),
		Keys: map[string]Share{}, Paused: s.settings.isHeld()}
	s.keys.scan("", func(prefix string, _ []byte) bool {
		k := s.key(nameOf(prefix))
		c.Keys[k.name] = Share{s.limitsOf(k), k.Running, k.Waiting}
		return true
	})
	return c, s.err
}
