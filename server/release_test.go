//go:build integration

package server

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// The cellar is a data directory with plain checkpoints and a log that an EncryptingCodec has written
// after them. Never change it, or the application below. Its file is named 0.1.0.txt, but the data of
// release 0.1.0 is in the directory 72538dc.

type cellar struct {
	Bottles int
	Labels  holdfast.Map[string, int]
	Notes   holdfast.List[string]
}

var (
	cellars = holdfast.NewEntity[cellar]("cellar")
	shelve  = holdfast.NewUpdate[string, int](cellars, "shelve")
	ripen   = holdfast.NewWorkflow[string, string]("ripen")
	uncork  = holdfast.NewSignal[string](ripen, "uncork")
	taste   = holdfast.NewActivity[string, string]("taste")
)

func cellarApp() *holdfast.App {
	codec, _ := holdfast.EncryptingCodec([]byte("golden " + base64.StdEncoding.EncodeToString(make([]byte, 32))))
	return holdfast.NewApp("cellar", holdfast.WithCodec(codec),
		shelve.Handle(func(ctx *holdfast.UpdateContext[cellar], label string) (int, error) {
			ctx.State.Bottles++
			ctx.State.Labels.Put(label, ctx.State.Bottles)
			ctx.State.Notes.Append(label)
			shelve.Remind(ctx, "turn", holdfast.After(ages), label)
			return ctx.State.Bottles, nil
		}),
		taste.Handle(func(ctx context.Context, id string) (string, error) {
			if holdfast.AttemptFrom(ctx).Number == 1 {
				return "", errors.New("too young")
			}
			return id, nil
		}, holdfast.Retry{First: ages}),
		ripen.Handle(func(ctx *holdfast.WorkflowContext, key string) (string, error) {
			bottles, _ := shelve.Call(ctx, key, "red")
			ctx.Timer(ages)
			id, promise := ctx.NewID(), holdfast.NewPromise[string](ctx)
			tasted, _ := taste.Call(ctx, id)
			answer, _ := promise.Await(ctx)
			signal, err := uncork.Receive(ctx).Await(ctx)
			return fmt.Sprintln(bottles, tasted == id, answer, signal), err
		}).Locks(func(key string) []holdfast.Ref { return []holdfast.Ref{cellars.Ref(key)} }))
}

func TestPartlyEncryptedDataOfAReleaseIsOpenedAndContinued(t *testing.T) {
	golden := readGolden(t, "testdata/releases/0.1.0.txt")
	s := startServer(t, Config{App: cellarApp(), DataDir: unpack(t, golden)}).waitReady()
	continueCellar(t, s, "checkpoint")
	continueCellar(t, s, "log")
	endAll(t, s)
}

func continueCellar(t *testing.T, s *runningServer, key string) {
	has := func(method, path, body, want string) {
		t.Helper()
		if status, got := s.ask(method, "/v1/"+path, body); status >= 300 || !strings.Contains(got, want) {
			t.Fatalf("%s: got %d %s, want %s", path, status, got, want)
		}
	}
	run, entity := "workflows/ripen/"+key, "entities/cellar/"+key
	has("GET", "locks", "", `"id":"`+key+`"`)
	has("GET", entity+"/reminders", "", `"turn"`)
	has("GET", run, "", "too young")
	status, _ := ripen.Status(s.Client().With(t.Context()), key)
	has("POST", "promises/"+status.Pending[1].Promise+"/resolve", `"late"`, "")
	has("POST", run+"/steps/5/retry", "", "")
	has("GET", run+"?wait=1m", "", "1 true late early")
	has("POST", entity+"/shelve", `"pink"`, "3")
	has("GET", entity, "", `"Labels":{"pink":3,"red":1,"white":2},"Notes":["red","white","pink"]`)
}
