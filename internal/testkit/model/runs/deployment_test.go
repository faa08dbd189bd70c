//go:build integration

package runs

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// deploy does the actions of a case about deployments.
func deploy(s *site) history {
	versions := []version{{input: inputType{fax: true}}}
	s.start(versions[0].app(s.partner))
	defer s.crash()
	for _, n := range s.root.Body {
		newest := len(versions) - 1
		if next, isChange := versions[newest].after(n); isChange {
			versions = append(versions, next)
			s.noteAction(n.Head())
			s.shutDown()
			s.start(next.app(s.partner))
		} else if err := s.send(n, versions[max(0, newest-n.Int("old"))]); err != nil {
			s.noteAction(fmt.Sprintf("%s: error %v", n.Head(), err))
		}
		pass(10 * time.Millisecond)
	}
	pass(delay + time.Second)
	if _, err := updateOf("cart", "change").Call(s.client, firstID, object{"op": "show"}); err != nil {
		s.noteAction(fmt.Sprintf("show: error %v", err))
	}
	return history{records: s.partner.recorded()}
}

func (v version) after(n *script.Node) (next version, isChange bool) {
	switch n.Op {
	case "add", "remove":
		if n.Word("name") == "Fax" {
			v.input.fax = n.Op == "add"
		} else {
			v.input.note = n.Op == "add"
		}
	case "recase":
		v.input.lower = !v.input.lower
	case "retag":
		v.retagged = !v.retagged
	case "alias":
		v.renames++
	default:
		return v, false
	}
	return v, true
}

// updateOf declares an update for a client, which has none of the server's types.
func updateOf(kind, name string) holdfast.Update[string, int, object, int] {
	return holdfast.NewUpdate[object, int](holdfast.NewEntity[int](kind), name)
}

// send makes a request as a client of some version.
func (s *site) send(n *script.Node, v version) error {
	name := itemOf(n)
	in := v.contact(name)
	s.partner.noteValue(sent, in)
	switch n.Op {
	case "call":
		return errorOf(updateOf("contact", v.handler()).Call(s.client, firstID, in))
	case "send":
		var options []holdfast.SendOption
		if n.Has("delayed") {
			options = append(options, holdfast.After(delay))
		}
		return errorOf(updateOf("contact", v.handler()).Submit(s.client, firstID, in, options...))
	case "signal":
		w, signal := v.listener()
		s.must(errorOf(w.Submit(s.client, name, n.Has("delayed"))))
		return signal.Submit(s.client, name, in)
	}

	rounds, err := updateOf("cart", "change").Call(s.client, firstID, object{"op": n.Op, "name": name})
	if n.Op == "rotate" {
		s.compare(n.Line, "the rounds of a loop that clears its list", fmt.Sprint(rounds), "1")
	}
	return err
}
