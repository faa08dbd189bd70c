package main

import (
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == "child" {
		main()
		return
	}
	m.Run()
}

func TestDrillNoticesLostAndDoubledEntries(t *testing.T) {
	add := func(l *Log, text string) Entry { l.append(Command{Text: text}); return l.read(Command{}) }
	var l Log
	a := add(&l, "a")
	rewound := l
	b, c := add(&l, "b"), add(&rewound, "c")
	if got := [...]int{countLost([]Entry{b, a}, b), countLost([]Entry{a, b, c}, c), countLost([]Entry{a, b}, a), countLost([]Entry{a, b}, add(&l, "b"))}; got != [...]int{0, 1, 1, 2} {
		t.Errorf("got %v lost, want [0 1 1 2]", got)
	}
}
