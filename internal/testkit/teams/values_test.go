//go:build integration && unix

package teams

import (
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast"
)

// This file has the scenarios about codecs, sizes and unusual keys.

// beyondFloats is the least number that a float64 rounds.
const beyondFloats = 1<<53 + 1

// oddKeys are the endings of keys that a path or a composed key could confuse. The last makes a key of the greatest length.
var oddKeys = []string{"/a/b", "/../c", "%2F", " ?x=1#y", "/größe/\U0001F4E6", "/send", `"\`, strings.Repeat("k", 1024-len("id00000"))}

var valueScenarios = []scenario{{
	name: "protobuf messages cross in both directions",
	order: func(ctx flow, t ticket) (string, error) {
		billed, err := bill.Call(ctx, t.ID, cellOf(beyondFloats))
		if err != nil {
			return "", err
		}
		cleared, err := customs.Call(ctx, t.ID, billed)
		return fmt.Sprint(cleared.GetIntValue()), err
	},
	play: ends("completed: 9007199254740995", "9007199254740993", ""),
}, {
	name: "the bytes of another codec cross in both directions",
	order: func(ctx flow, t ticket) (string, error) {
		sealed, err := seal.Call(ctx, t.ID, parcel{Item: "book", Scans: 1, Load: "\xff\x00"})
		if err != nil {
			return "", err
		}
		freight.scan.Send(ctx, t.ID, "loaded")
		result, err := freight.Call(ctx, t.ID, sealed)
		return fmt.Sprintf("%q", result), err
	},
	play: ends(`completed: "book loaded\xff\x00"`, "sealed", "packed book, loaded"),
}, {
	name:  "inputs and results of three megabytes cross",
	needs: realServers,
	order: func(ctx flow, t ticket) (string, error) {
		load := strings.Repeat("0123456789", 300_000)
		weigh.Send(ctx, t.ID, load)
		weighed, err := weigh.Call(ctx, t.ID, load)
		if err != nil {
			return "", err
		}
		shipped, err := shipment.Call(ctx, t.ID, parcel{Item: "book", Load: weighed})
		return fmt.Sprint(shipped == "book"+load), err
	},
	play: ends("completed: true", "3000000 bytes, 3000000 bytes", "packed book"),
}, {
	name:  "an input above the limit fails, and holds up no other",
	needs: exactTime, // real time would be spent on nothing but copies
	order: func(ctx flow, t ticket) (string, error) {
		load := strings.Repeat("x", 9<<20)
		_, called := weigh.Call(ctx, t.ID, load)
		_, started := shipment.Call(ctx, t.ID, parcel{Load: load})
		return codeOf(called) + " " + codeOf(started), errorOf(accounts.enter.Call(ctx, t.ID, "small"))
	},
	play: ends("completed: payload_too_large payload_too_large", "small", ""),
}, {
	name:  "an input above the limit between applications has no effect",
	needs: exactTime,
	order: func(ctx flow, t ticket) (string, error) {
		load := strings.Repeat("x", 5<<20)
		_, called := weigh.Call(ctx, t.ID, load)
		_, started := shipment.Call(ctx, t.ID, parcel{Item: "book", Load: load})
		return codeOf(called) + " " + codeOf(started), nil
	},
	play: func(s *stage) {
		ends(s.either("completed: ok ok", "completed: payload_too_large payload_too_large"), s.either("5242880 bytes", ""), s.either("packed book", ""))(s)
	},
}, {
	name: "odd keys and IDs stay as they are",
	order: func(ctx flow, t ticket) (string, error) {
		var children []*holdfast.Future[string]
		for n, ending := range oddKeys {
			accounts.enter.Send(ctx, t.ID+ending, fmt.Sprint(n))
			children = append(children, shipment.Start(ctx, t.ID+ending, parcel{Item: "book", Scans: 1}))
			shipment.scan.Send(ctx, t.ID+ending, fmt.Sprint(n))
		}
		return "", errorOf(holdfast.All(ctx, children...))
	},
	play: func(s *stage) {
		ends("completed", "", "")(s)
		for n, ending := range oddKeys {
			s.wantPage(page{payments, accounts, s.id + ending, fmt.Sprint(n)})
			s.wantPage(page{shipping, depots, s.id + ending, fmt.Sprint("packed book, ", n)})
		}
	},
}}
