//go:build integration

package consoletest

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/server"
)

var (
	manyRuns = flag.Int("runs", 100_000, "`number` of runs that BenchmarkPagesAmongManyRuns compares with 10,000")

	chores = holdfast.NewWorkflow[int, int]("chore")
	audits = holdfast.NewWorkflow[int, int]("audit")
)

// serveChores returns a server with a number of ended runs. One in a hundred has failed, and as many have another name.
func serveChores(t testing.TB, runs, partitions int) *site {
	run := func(_ *holdfast.WorkflowContext, n int) (int, error) {
		if n%100 == 1 {
			return 0, errMail
		}
		return n, nil
	}
	s := serve(t, func(c *server.Config) {
		c.App, c.Partitions = holdfast.NewApp("chores", chores.Handle(run), audits.Handle(run)), partitions
	})
	const clients = 200
	var all sync.WaitGroup
	for first := range clients {
		all.Go(func() {
			for n := first; n < runs; n += clients {
				w := chores
				if n%100 == 2 {
					w = audits
				}
				if _, err := w.Call(s.client, fmt.Sprint(n), n); err != nil && !errors.Is(err, errMail) {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	return s
}

func TestPagesFromTheIndexHaveEachRunOnce(t *testing.T) {
	s := serveChores(t, 300, 2)
	for filter, want := range map[string]int{"order=newest": 300, "order=oldest": 300, "name=audit": 3, "is=failed": 3, "name=chore&is=completed": 294} {
		seen, listed := map[string]bool{}, 0
		for after, more := "", true; more; more = after != "&after=" {
			var page answer.RunPage
			must(0, json.Unmarshal([]byte(s.open("/v1/workflows?limit=70&"+filter+after).html), &page))
			if page.Total != want {
				t.Fatalf("%s: got a total of %d, want %d", filter, page.Total, want)
			}
			for _, run := range page.Workflows {
				seen[run.ID] = true
			}
			listed += len(page.Workflows)
			after = "&after=" + page.Next
		}
		if listed != want || len(seen) != want {
			t.Errorf("%s: got %d rows of %d runs, want %d", filter, listed, len(seen), want)
		}
	}
	s.open("/v1/overview").has(`"no_address"`).has(`"count":294`)
}

// How much longer does a page take among -runs runs than among 10,000? The two servers answer in turn.
func BenchmarkPagesAmongManyRuns(b *testing.B) {
	sites := []*site{serveChores(b, 10_000, 0), serveChores(b, *manyRuns, 0)}
	for _, page := range []string{"/v1/workflows", "/v1/workflows?name=audit", "/v1/workflows?is=failed", "/ui/", "/ui/workflows"} {
		b.Run(page[1:], func(b *testing.B) {
			var took [2]time.Duration
			for b.Loop() {
				for n, s := range sites {
					s.post("/v1/bulk/parked/resume?until=0s", nil) // the next overview is a new one
					began := time.Now()
					if v := s.open(page); v.status != http.StatusOK {
						b.Fatal(v.text())
					}
					took[n] += time.Since(began)
				}
			}
			b.ReportMetric(took[0].Seconds()*1e3/float64(b.N), "ms/few")
			b.ReportMetric(took[1].Seconds()*1e3/float64(b.N), "ms/many")
			b.ReportMetric(float64(took[1])/float64(took[0]), "ratio")
		})
	}
}
