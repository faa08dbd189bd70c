//go:build integration && unix

package teams

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: the table's values do not depend on timing. Method: the scenarios of each group share simulated worlds with all faults.
func TestScenariosInASimulatedMonolith(t *testing.T) { simulate(t, monolith(), fulltest.Count(1, 30)) }

// Goal: no fault makes a request between applications vanish, repeat or overtake another. Method: as above, with Remotes.
func TestScenariosInSimulatedApplications(t *testing.T) { simulate(t, split(), fulltest.Count(2, 30)) }

// Goal and method: the same on three nodes, whose log groups move.
func TestScenariosInASimulatedCluster(t *testing.T) {
	fulltest.Slow(t, "simulates clusters")
	simulate(t, split(), fulltest.Count(1, 10), holdfasttest.Nodes(3))
}

func simulate(t *testing.T, l layout, seeds int, options ...holdfasttest.Option) {
	// A world never uses these clients.
	dial := func(team) *holdfast.Client { return holdfast.Dial("localhost:1") }
	isSplit := l[shipping] != orders
	options = append(options, holdfasttest.AllFaults(), holdfasttest.Seeds(seeds))
	if isSplit {
		options = append(options, withCallees(l.app(payments, dial), l.app(shipping, dial)))
	}

	for name, group := range groups() {
		scenarios := fitting(group, 0)
		if len(scenarios) == 0 {
			continue
		}
		t.Run(name, func(t *testing.T) {
			holdfasttest.Run(t, l.app(orders, dial), func(w *holdfasttest.World) {
				for number, of := range scenarios {
					playInWorld(w, newStage(venue{isSplit: isSplit, pauseMax: time.Minute, patience: 6 * time.Hour}, w.Fatalf, of, number), of)
				}
			}, options...)
		})
	}
}

func playInWorld(w *holdfasttest.World, s *stage, of scenario) {
	w.Do(func(c *holdfast.ClientContext) {
		s.client = func(team) *holdfast.ClientContext { return w.UntilAnswered(c) }
		s.sleep = func(d time.Duration) { w.Sleep(c, d) }
		of.play(s)
	})

	w.Finally(fmt.Sprint(of.name, ": the books stay as they are"), func(state holdfasttest.State) bool {
		for _, p := range s.pages {
			if p.read(state.ClientContext) != p.want {
				return false
			}
		}
		return true
	})
	w.Finally(fmt.Sprint(of.name, ": the dead letters are as wanted"), func(state holdfasttest.State) bool {
		count := 0
		for _, l := range state.DeadLetters() {
			if (letter{Key: l.Message.Key, Reason: l.Reason}).names(s.id) {
				count++
			}
		}
		return count == s.letters
	})
}
