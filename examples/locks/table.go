package main

import "fmt"

// These bounds keep a snapshot of the table below 8 MiB.
const (
	entriesMax    = 16384
	entryBytesMax = 400
	secondsMax    = 24 * 60 * 60
)

// Command changes the entry of a name. A read needs only Name.
//
//	acquire  locks it for Seconds and sets Value, such as the address of a leader
//	renew    starts the Seconds again; needs Token
//	release  removes a lock; needs Token
//	set      sets the Value of an entry that is no lock
//	delete   removes any entry
//
// With Version, the entry must have this version, or with 0 must not exist. With Fence, the lock
// of this name must be held with Token.
type Command struct {
	Do, Name, Value string
	Seconds         int
	Token           uint64
	Fence           string
	Version         *uint64
}

// Entry is a lock or a value of the configuration.
type Entry struct {
	Value   string `json:",omitempty"`
	Version uint64 `json:",omitempty"` // grows with each change; 0: there is no entry
	Token   uint64 `json:",omitempty"` // of a lock; above those of all earlier holders
	Seconds int    `json:",omitempty"`
}

// Result is the entry after a command, and the reason if the command has changed nothing.
type Result struct {
	Entry
	Refused string `json:",omitempty"`
}

// Table is the replicated value.
type Table struct {
	Version uint64
	Entries map[string]Entry
}

func (t *Table) read(c Command) Result {
	if c.Do != "" {
		return Result{Refused: "a change needs a Client and a Number"}
	}
	return Result{Entry: t.Entries[c.Name]}
}

func (t *Table) change(c Command) Result {
	e := t.Entries[c.Name]
	if why := t.refusal(c, e); why != "" {
		return Result{e, why}
	}
	if t.Version++; t.Entries == nil {
		t.Entries = map[string]Entry{}
	}
	switch c.Do {
	case "acquire":
		t.Entries[c.Name] = Entry{Value: c.Value, Version: t.Version, Token: t.Version, Seconds: c.Seconds}
	case "renew":
		e.Version = t.Version
		t.Entries[c.Name] = e
	case "set":
		t.Entries[c.Name] = Entry{Value: c.Value, Version: t.Version}
	case "release", "delete":
		delete(t.Entries, c.Name)
	default:
		return Result{e, "unknown Do: want acquire, renew, release, set or delete"}
	}
	return Result{Entry: t.Entries[c.Name]}
}

func (t *Table) refusal(c Command, e Entry) string {
	held := func(name string) bool { return c.Token != 0 && t.Entries[name].Token == c.Token }
	switch {
	case c.Name == "" || len(c.Name)+len(c.Value) > entryBytesMax:
		return fmt.Sprintf("want a Name, which has at most %d bytes with its Value", entryBytesMax)
	case c.Version != nil && *c.Version != e.Version:
		return "the entry has another version"
	case c.Fence != "" && !held(c.Fence), (c.Do == "renew" || c.Do == "release") && !held(c.Name):
		return "the token is stale: acquire the lock again"
	case c.Do == "acquire" && (c.Seconds < 1 || c.Seconds > secondsMax):
		return fmt.Sprintf("want 1 to %d Seconds", secondsMax)
	case c.Do == "acquire" && e.Version != 0, c.Do == "set" && e.Token != 0:
		return "the name is taken"
	case e.Version == 0 && len(t.Entries) == entriesMax:
		return "the table is full: delete an entry"
	}
	return ""
}
