package workflow_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// Goal: a journal replays on another machine. Method: the values that two machines give the same code.

type invoice struct {
	Total      float64
	Due        time.Time
	Note, Text string
}

func invoicesOfTwoMachines(note, text int) (here, there invoice) {
	here = invoice{616.06, time.Unix(1_800_000_000, 0).UTC(), strings.Repeat("n", note), strings.Repeat("t", text)}
	return here, invoice{616.0600000000001, here.Due.In(time.FixedZone("", 3600)), here.Note, here.Text}
}

func TestEachStepReplaysOnAnotherMachine(t *testing.T) {
	for step := range steps {
		for name, c := range map[string]struct {
			text  int
			codec shape.Codec
		}{"whole": {}, "outline": {text: 5000}, "codec": {codec: gobs{}}} {
			here, there := invoicesOfTwoMachines(0, c.text)
			e, i := recorded(passing(t, step, here, c.codec))

			if err := e.Check(i, passing(t, step, there, c.codec)); err != nil {
				t.Errorf("%s, %s: %v", step, name, err)
			}

			there.Total = 616.07
			got := fmt.Sprint(e.Check(i, passing(t, step, there, c.codec)))
			if !strings.Contains(got, "Total was 616.06 and is now 616.07") || strings.Contains(got, "Due") {
				t.Errorf("%s, %s: got %s, want a difference of only the total", step, name, got)
			}
		}
	}
}

func TestLongerDigitsDoNotChangeWhatAnOutlineReplaces(t *testing.T) {
	// At some of these sizes the note fits into the outline of only one machine.
	for note := 460; note < 500; note++ {
		here, there := invoicesOfTwoMachines(note, 5000)
		for _, move := range [][2]invoice{{here, there}, {there, here}} {
			e, i := recorded(passing(t, "call", move[0], nil))
			if err := e.Check(i, passing(t, "call", move[1], nil)); err != nil {
				t.Fatalf("with a note of %d bytes: %v", note, err)
			}

			move[1].Text += "!"
			if e.Check(i, passing(t, "call", move[1], nil)) == nil {
				t.Fatalf("with a note of %d bytes: a change of the replaced text fits", note)
			}
		}
	}
}
