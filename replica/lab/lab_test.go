package lab

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/recording"
	"github.com/holdfast-io/holdfast/replica/sim"
)

// adder sums the numbers that any node is asked.
type adder struct {
	link *replica.Link[int]
	sum  int
}

func (a *adder) String() string { return fmt.Sprint("sum ", a.sum) }

func adders() *Lab[int, int] {
	x := New(replica.NewSystem(func(c *replica.Context, deliver func(int)) *adder {
		a := &adder{}
		a.link = replica.NewLink(c, func(_ replica.ID, n int) { a.sum += n; deliver(a.sum) })
		return a
	}, func(a *adder, n int) { a.link.Broadcast(n) }), func(h replica.History[int]) error {
		if slices.Contains(h.Delivered[1], 2) {
			return errors.New("counted twice")
		}
		return nil
	})
	x.Ask(1, 1)
	return x
}

// wantOutput runs a command. Its output begins with ^ and ends with its error.
func wantOutput(t *testing.T, x *Lab[int, int], command, want string) {
	t.Helper()
	var out strings.Builder
	err := x.Run(t.Context(), strings.Fields(command), nil, &out)
	if got := fmt.Sprintf("^%s%v", &out, err); !strings.Contains(got, want) {
		t.Errorf("%s: got\n%s\nwant\n%s", command, got, want)
	}
}

func TestSimPrintsTheFaultsOfAViolation(t *testing.T) {
	x := adders()
	wantOutput(t, x, "sim", "^1000 seeds, no violation; no faults: set x.Faults\n<nil>")
	x.Faults = replica.Faults{Stops: 1, Loss: 0.25}
	wantOutput(t, x, "sim --seeds 5", "^5 seeds, no violation; faults: Stops = 1, Loss = 0.25\n<nil>")
	wantOutput(t, x, "sim --seeds 5 --json", `^{"faults_on":["Stops = 1","Loss = 0.25"],"seeds":5}`)
	x.Faults = replica.Faults{Repetition: 0.5, Cuts: 2}
	wantOutput(t, x, "sim", "n2     delivers 2\nfault: repetition of message 1 from n1 to n2\nseed ")
	wantOutput(t, x, "swim", `unknown command "swim"`)
	wantOutput(t, x, "live --id 4", "--id 4 has no address")
}

func TestCommandsShowAViolationInEachForm(t *testing.T) {
	x := adders()
	for command, want := range map[string]string{
		"explore":              "^8 states, complete: true\n",
		"explore --fires 0":    " states a second\n<nil>",
		"explore --states 5":   "^5 states, complete: false\nnot complete: the limit of states is reached\n",
		"sim --json --seeds 5": `^{"faults_on":[],"seeds":5}`,
		"draw --seeds 1":       ">seed 0, no violation<",
		"draw --explore":       "^no violation to draw",
	} {
		wantOutput(t, x, command, want)
	}
	x.Faults.Repetition = 0.5
	for command, want := range map[string]string{
		"explore":                     "^n1 is asked 1\n       delivers 1\nn2 ← n1 1\n       delivers 1\nn2 ← n1 1\n       delivers 2\n",
		"explore --json":              `"cause":[1,1],"value":1,"delivers":[2]}` + "\n" + `{"complete":false,`,
		"sim --json":                  `"violation":"seed `,
		"draw":                        ": counted twice<",
		"draw --explore":              ">counted twice<",
		"draw --events 2 --until 1ns": "(2 earlier events",
	} {
		wantOutput(t, x, command, want)
	}
}

func TestExplorationWithoutPrepareIsNotComplete(t *testing.T) {
	x := adders()
	x.Prepare = func(w *sim.World[int, int]) { w.Ask(1, 1) }
	wantOutput(t, x, "explore", "complete: false\nnot complete: only the simulator")
}

func TestReplayStopsAtAStepOrAPredicate(t *testing.T) {
	t.Chdir(t.TempDir())
	var file strings.Builder
	x, setup := adders(), replica.Setup{Self: 1}
	node, w := x.System.Boot(setup), recording.NewWriter(&file, setup)
	for in := (replica.Input{}); in.Cause < 10; in = (replica.Input{Kind: replica.Receive, From: 2, Cause: in.Cause + 1, Value: 5}) {
		e, _ := node.Step(in)
		w.Add(e)
	}
	if err := errors.Join(w.Flush(), os.WriteFile("r", []byte(file.String()), 0o600)); err != nil {
		t.Fatal(err)
	}
	Until(x, "large", func(a *adder) bool { return a.sum > 22 })
	for command, want := range map[string]string{
		"replay r":                        "state: sum 45\n<nil>",
		"replay r --until large":          "state: sum 25\n<nil>",
		"replay r --until large --back 2": "^step 3, after step 3 of n2\n",
		"replay --until 35 r":             "^step 7,",
		"replay r --until never":          "no step up to 9",
		"replay r --at 10":                "ends with step 9",
		"replay r --at 2 --json":          `^{"node":1,"step":2,"at":"0s","input":"receive","from":2,"cause":[2,2],"value":5,"delivers":[10],"state":"sum 10"}` + "\n<nil>",
	} {
		wantOutput(t, x, command, want)
	}
}
