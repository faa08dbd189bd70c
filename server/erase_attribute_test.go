//go:build integration

package server

import (
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

func TestErasureByAttributeSparesOthersAndCountsRunsThatHaveNotBegun(t *testing.T) {
	config := memoryConfig(t)
	config.App = holdfast.NewApp("patrons",
		dunningStage.Handle(func(_ *holdfast.WorkflowContext, mail string) (string, error) { return mail, nil }),
		dunning.Handle(func(ctx *holdfast.WorkflowContext, mail string) (string, error) {
			dunningOwner.Set(ctx, mail)
			dunningStage.Send(ctx, "taken", mail)
			return dunningStage.Call(ctx, ctx.ID(), mail)
		}))
	s := startServer(t, config)
	s.waitReady()
	remote := holdfast.Dial("http://" + s.Addr())
	defer remote.Conn().(interface{ Close() error }).Close()
	m := marking{c: s.Client().With(t.Context()), fatalf: t.Fatalf}
	m.want(nil, errorOnly(dunningStage.Call(m.c, "taken", "stranger")), errorOnly(dunning.Call(m.c, "other", `"plain"`)),
		errorOnly(dunning.Submit(m.c, "later", "later", holdfast.After(markerDelay))))
	for name, c := range map[string]*holdfast.Client{"inside": s.Client(), "dial": remote, "http": holdfast.NewClient(client.HTTP("http://" + s.Addr()))} {
		for id, mail := range map[string]string{name: "a+b=<c>&d", name + "-plain": "plain", name + "-large": strings.Repeat("long", 400)} {
			m.want(nil, errorOnly(dunning.Call(m.c, id, mail)))
			if got, err := dunningOwner.Erase(c.With(t.Context()), mail, holdfast.WithChildren()); err != nil || got != (holdfast.Erased{Runs: 1, NotBegun: 1}) {
				t.Errorf("%s: got %+v, %v; want one erased run, and one that has not begun", id, got, err)
			}
			m.want(holdfast.ErrErased, errorOnly(dunning.Result(m.c, id)), errorOnly(dunningStage.Result(m.c, id)))
			m.want(nil, errorOnly(dunning.Result(m.c, "other")), errorOnly(dunningStage.Result(m.c, "taken")))
		}
		unknown := holdfast.NewAttribute[int](holdfast.NewWorkflow[int, int]("unknown"), "customer")
		m.want(holdfast.ErrNotFound, errorOnly(unknown.Erase(c.With(t.Context()), 1)))
	}
	for id, mail := range map[string]string{"small": "a", "large": strings.Repeat("long", 400)} {
		m.want(nil, errorOnly(dunning.Call(m.c, id, mail)), errorOnly(dunningStage.Call(m.c, id, "stranger"+mail, holdfast.OnConflict(holdfast.Replace))))
		if _, text := s.ask(http.MethodPost, "/v1/erase/dunning/"+id+"?children=true", ""); !strings.Contains(text, `"children":0,"spared":["stage/`+id) {
			t.Errorf("got %s, want the run under the reused id spared", text)
		}
		m.want(nil, errorOnly(dunningStage.Result(m.c, id)))
	}
	endAll(t, s)
}
