package server

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Each release adds a data directory, which all later versions must open and continue. It has
// plain checkpoints and an encrypted log after them. Never change one, or the application below.

var addRelease = flag.String("add-release", "", "write the golden data directory of this `version`")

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

func cellarApp(encrypted bool) *holdfast.App {
	const ages = 90 * 365 * 24 * time.Hour
	var encryption holdfast.Parts
	if codec, _ := holdfast.EncryptingCodec([]byte("golden " + base64.StdEncoding.EncodeToString(make([]byte, 32)))); encrypted {
		encryption = holdfast.Parts{holdfast.WithCodec(codec)}
	}
	return holdfast.NewApp("cellar", encryption,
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

var cellarKeys = []string{"checkpoint", "log"}

func writeRelease(t *testing.T, file string) {
	var packed bytes.Buffer
	dir := t.TempDir()
	for _, key := range cellarKeys {
		s := startServer(t, Config{App: cellarApp(key == "log"), DataDir: dir, Partitions: 4}).waitReady()
		c := s.Client().With(t.Context())
		_, started := ripen.Submit(c, key, key)
		time.Sleep(time.Second)
		_, queued := shelve.Submit(c, key, "white") // behind the lock
		signalled := uncork.Submit(c, key, "early")
		time.Sleep(3 * time.Second) // until the server writes no more
		packed.Reset()
		archive := zip.NewWriter(&packed)
		if err := errors.Join(started, queued, signalled, archive.AddFS(os.DirFS(dir)), archive.Close(), s.end()); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "ZIP", Bytes: packed.Bytes()}), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestDataOfEachReleaseIsOpenedAndContinued(t *testing.T) {
	if *addRelease != "" {
		writeRelease(t, "testdata/releases/"+*addRelease+".txt")
	}
	files, _ := filepath.Glob("testdata/releases/*.txt")
	if len(files) == 0 {
		t.Fatal("found no data directory")
	}
	for _, file := range files {
		text, _ := os.ReadFile(file)
		packed, _ := pem.Decode(text)
		archive, _ := zip.NewReader(bytes.NewReader(packed.Bytes), int64(len(packed.Bytes)))
		dir := t.TempDir()
		if err := os.CopyFS(dir, archive); err != nil {
			t.Fatal(err)
		}
		s := startServer(t, Config{App: cellarApp(true), DataDir: dir}).waitReady()
		for _, key := range cellarKeys {
			continueCellar(t, s, key)
		}
		if err := s.end(); err != nil {
			t.Error(err)
		}
	}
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
