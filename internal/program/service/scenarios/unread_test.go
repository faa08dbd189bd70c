//go:build integration

package scenarios

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

func TestUnreadSignalsBecomeDeadLettersOnRequest(t *testing.T) {
	for _, c := range []struct {
		buries        bool
		sent, letters int
	}{{false, 3, 0}, {true, 3, 2}, {true, 120, 119}} {
		first := holdfast.NewWorkflow[void, int]("first")
		bid := holdfast.NewSignal[int](first, "bid")
		binding := first.Handle(func(ctx *holdfast.WorkflowContext, _ void) (int, error) {
			if err := ctx.Sleep(time.Hour); err != nil {
				return 0, err
			}
			return bid.Receive(ctx).Await(ctx)
		})
		if c.buries {
			binding.DeadLetterSignals()
		}
		deployed(t, func(d *deployment) {
			d.deploy(holdfast.NewApp("auction", binding))
			d.does("POST workflows/first/a")
			for n := range c.sent {
				if err := bid.Submit(d.client(), "a", 7000+n); err != nil {
					t.Fatal(err)
				}
			}
			d.pass(2 * time.Hour)
			d.crash()
			d.deploy(holdfast.NewApp("auction", binding))
			d.want("GET workflows/first/a", http.StatusOK, `"result":7000`)
			_, letters := d.ask("GET dead-letters?limit=1000")
			got := strings.Count(letters, "without receiving the signal")
			if got != c.letters || got > 0 && !strings.Contains(letters, fmt.Sprint(7000+c.letters)) {
				t.Errorf("%+v: got %d dead letters: %.500s", c, got, letters)
			}
		})
	}
}
