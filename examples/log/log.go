package main

import (
	"fmt"
	"hash/crc32"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/object"
)

// kept is the number of the newest entries that can be read. They fit in a snapshot of 32 MiB.
const kept = 512

// Command appends a text. As a read, it asks for the entry at a position, or with 0 for the last.
type Command struct {
	Text     string
	Position int
}

// Entry is an entry of the log. Position is 0 if it is not kept.
type Entry struct {
	Position int
	Chain    uint32 // checksum of all texts up to this one
	Text     string `json:",omitempty"`
}

// Log is the replicated value.
type Log struct {
	Length  int
	Entries [kept]Entry // a ring
}

func (l *Log) append(c Command) Entry {
	chain := crc32.Update(l.read(Command{}).Chain, crc32.IEEETable, []byte(c.Text))
	l.Length++
	l.Entries[l.Length%kept] = Entry{l.Length, chain, c.Text}
	return Entry{Position: l.Length, Chain: chain}
}

func (l *Log) read(c Command) Entry {
	if c.Position <= 0 {
		c.Position = l.Length
	}
	if e := l.Entries[c.Position%kept]; e.Position == c.Position {
		return e
	}
	return Entry{}
}

// Request is a request of a client.
type Request = object.Request[Command]

// Reply is a reply, with the node that answers fastest.
type Reply struct {
	object.Reply[Entry]
	Leader replica.ID
}

type node = object.Object[Log, Command, Entry]

var system = replica.NewSystem(func(c *replica.Context, deliver func(Reply)) (n *node) {
	n = object.New(c.In("log"), (*Log).append, (*Log).read, func(r object.Reply[Entry]) { deliver(Reply{r, n.Leader()}) })
	return n
}, (*node).Ask)

// oneOrder holds if no position was given to two clients, and in the end each client has one.
func oneOrder(h replica.History[Reply]) error {
	clients := map[int]string{}
	for _, replies := range h.Delivered {
		for _, r := range replies {
			if other, taken := clients[r.Result.Position]; taken && other != r.Client {
				return fmt.Errorf("position %d was given to %s and to %s", r.Result.Position, other, r.Client)
			}
			clients[r.Result.Position] = r.Client
		}
	}
	if h.Quiet && len(clients) != len(authors) {
		return fmt.Errorf("the positions are %v, want one for each of %v", clients, authors)
	}
	return nil
}

// authors are the clients in simulations.
var authors = []string{"ann", "bob", "cy"}
