// Forgetful is a broadcast with a bug: unlike examples/broadcast, it passes no message on. Its
// commands sim and explore show the consequence. See docs/replica/README.md.
package main

import (
	"errors"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/lab"
)

// New returns a bare link, which delivers each text that arrives.
func New(c *replica.Context, deliver func(string)) *replica.Link[string] {
	return replica.NewLink(c, func(_ replica.ID, text string) { deliver(text) })
}

// agreement claims that in the end both receivers have the text or neither, if both are up.
func agreement(h replica.History[string]) error {
	if h.Quiet && h.Up[0] && h.Up[1] && len(h.Delivered[0]) != len(h.Delivered[1]) {
		return errors.New("one node delivers a message that another never does")
	}
	return nil
}

func main() {
	x := lab.New(replica.NewSystem(New, (*replica.Link[string]).Broadcast), agreement)
	x.Faults.Stops = 1
	x.Ask(3, "hello")
	x.Main()
}
