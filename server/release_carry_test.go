//go:build integration

package server

import (
	"errors"
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the first program with Carry may meet any data, in any mode, and each mode can renew and drain.
func TestProgramWithCarryRaisesTheOldestData(t *testing.T) {
	t.Parallel()
	greet := holdfast.NewWorkflow[int, string]("greet-tenant")
	for _, name := range []string{"directory", "replicas", "postgres"} {
		t.Run(name, func(t *testing.T) {
			c := depotConfig(t, name)
			c.App = depotApp(holdfast.Carry("tenant"), greet.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
				return holdfast.HeaderFrom(ctx.Context(), "tenant"), nil
			}))
			servers := startAll(t, storedFormats[name].open(t, c, readGolden(t, "testdata/releases/2a95a3a/"+name+".txt")))
			wantFormat(t, servers, msg.FormatNewest)
			renew := holdfast.OnConflict(holdfast.Renew)
			for n, s := range servers {
				want := fmt.Sprint("tenant-", n)
				if got, err := greet.Call(s.Client().With(t.Context()), "1", 0, renew, holdfast.Header("tenant", want)); got != want {
					t.Fatalf("got %q and %v, want %q", got, err, want)
				}
			}
			for _, s := range servers {
				if err := s.Drain(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := greet.Call(servers[0].Client().With(t.Context()), "1", 0, renew); !errors.Is(err, holdfast.ErrUnavailable) {
				t.Errorf("got %v during a drain, want ErrUnavailable", err)
			}
		})
	}
}
