//go:build integration

package server

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: every version reads what format 8 stores only after a history that the depot lacks: a raise from format 7, a
// deployment that drops a workflow and adds an IdleTTL, expired keys, and a restore. Method: a release writes one small
// directory before its activation, and one after it. Never change what this file stores or asks for.

const (
	heldFile      = "small/salvage-held.txt"
	activatedFile = "small/salvage-activated.txt"

	// strandParked is a part of the reason why a run from a backup parks before a remote start.
	strandParked = "a strand starts work in far-convoy under a generated id"
)

var (
	salvage  = holdfast.NewWorkflow[holdfast.Void, string]("salvage")
	salvaged = holdfast.NewSignal[string](salvage, "refloat")
)

// runSalvage lets a strand call a remote child with a generated id, after each of two signals.
func runSalvage(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
	var results []string
	for range 2 {
		signal, err := salvaged.Receive(ctx).Await(ctx)
		if err != nil {
			return "", err
		}
		result, err := holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (string, error) {
			return farConvoy.Call(ctx, "", signal)
		}).Await(ctx)
		if err != nil {
			return "", err
		}
		results = append(results, strings.TrimSuffix(result, " for "))
	}
	return strings.Join(results, " "), nil
}

// salvageConfig returns the second deployment. The first had no IdleTTL, and had the workflow scuttle with Retain(ages).
func salvageConfig(p *pier, c Config) Config {
	c.Partitions = 1
	c.App = holdfast.NewApp("salvage", p.overseas(),
		tolls.Options(holdfast.EntityOptions[[]string]{IdleTTL: ages}),
		salvage.Handle(runSalvage).Retain(ages).Tombstones(),
		convoy.Handle(runConvoy),
		payToll.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[[]string], c crate) error {
			ctx.State = []string{c.Name}
			return nil
		})))
	return c
}

func serveSalvage(t *testing.T, c Config) stevedore {
	t.Helper()
	p := new(pier)
	s := startServer(t, salvageConfig(p, c)).waitReady()
	p.server.Store(s)
	return stevedore{depot{s, "wreck", soon / 2}, p}
}

func TestRestoredDataOfEachReleaseIsOpenedAndContinued(t *testing.T) {
	t.Parallel()
	held, activated := writeSalvage(t)
	if *addRelease != "" {
		goldentest.Write(t, filepath.Join(*addRelease, heldFile), held)
		goldentest.Write(t, filepath.Join(*addRelease, activatedFile), activated)
	}

	t.Run("this version", func(t *testing.T) { continueSalvage(t, held, activated) })

	files, _ := filepath.Glob("testdata/releases/*/" + heldFile)
	goldentest.Releases(t) // skips the test in the module's zip
	if len(files) == 0 {
		t.Errorf("no release has the file %s", heldFile)
	}
	for _, file := range files {
		dir := strings.TrimSuffix(filepath.ToSlash(file), heldFile)
		t.Run(filepath.Base(dir), func(t *testing.T) { continueSalvage(t, readGolden(t, file), readGolden(t, dir+activatedFile)) })
	}
}

// writeSalvage returns the two files. The second begins with the result of describeExpiry.
func writeSalvage(t *testing.T) (held, activated []byte) {
	dir := goldentest.Format7(t, "salvage") // The first deployment has ended a run of scuttle, and paid the toll "old".
	v := serveSalvage(t, Config{DataDir: dir, Retention: time.Second})
	v.do("POST workflows/salvage/KEY", "", "")
	v.await("workflows/salvage/KEY", `"refloat"`)
	livetest.Eventually(t, "a key has expired", v.doubtsOldRepeat)
	restore := backup.Restore{From: backup.Location{Name: takeBackup(t, v.runningServer, false)}, Dir: t.TempDir()}
	endAll(t, v.runningServer)

	_, err := restore.Run(t.Context())
	v.succeed(err)
	held = pack(t, restore.Dir)

	v = activateSalvage(t, restore.Dir)
	endAll(t, v.runningServer)
	return held, append([]byte(describeExpiry(t, restore.Dir)), pack(t, restore.Dir)...)
}

// doubtsOldRepeat sends an unknown key whose first attempt is older than the data, and reports whether it is in doubt.
func (v stevedore) doubtsOldRepeat() bool {
	_, err := v.Client().Conn().Invoke(v.t.Context(), client.Request{
		Operation: client.Call, Kind: "toll", Key: "repeats", Handler: "pay", Body: []byte("{}"),
		IdempotencyKey: strconv.FormatInt(time.Now().UnixNano(), 10), Crossing: &crossing.Marks{AgeSeconds: uint32(ages / time.Second)},
	})
	refusal, ok := errors.AsType[*client.Error](err)
	return ok && refusal.Code == msg.CodeOutcomeUnknown
}

// activateSalvage checks that a directory is held, activates it, and lets its run make the first remote start.
func activateSalvage(t *testing.T, dir string) stevedore {
	t.Helper()
	v := serveSalvage(t, Config{DataDir: dir, Retention: ages})
	v.await("entities/toll/KEY", `["old"]`)
	if status, got := v.send("POST entities/toll/KEY/pay", crateText("early"), ""); status != http.StatusServiceUnavailable {
		t.Fatalf("an update of held data: got %d %s, want a refusal", status, got)
	}
	if activated, err := v.Activate(t.Context()); err != nil || !activated {
		t.Fatalf("got %v and %v, want the end of a hold", activated, err)
	}

	v.succeed(salvaged.Submit(v.calls(), v.key, "first"))
	v.await("workflows/salvage/KEY", strandParked)
	v.do("POST workflows/salvage/KEY/resume", "", "")
	v.await("workflows/salvage/KEY/history", "first for")
	return v
}

func continueSalvage(t *testing.T, held, activated []byte) {
	activateSalvage(t, unpack(t, held)).finishSalvage(t)

	// These facts only delay deletions, so no request of a test could show them at any later date.
	want, _, _ := bytes.Cut(activated, []byte("-----BEGIN"))
	if got := describeExpiry(t, unpack(t, activated)); got != string(want) {
		t.Errorf("got the expiry\n%s\nwant\n%s", got, want)
	}

	v := serveSalvage(t, Config{DataDir: unpack(t, activated), Retention: ages})
	if held, err := v.Held(t.Context()); err != nil || held {
		t.Fatalf("got %v and %v, want no hold after the activation", held, err)
	}
	v.finishSalvage(t)
}

// finishSalvage checks that the operator's consent holds for the second start, and that the expired keys are remembered.
func (v stevedore) finishSalvage(t *testing.T) {
	v.t.Helper()
	v.succeed(salvaged.Submit(v.calls(), v.key, "second"))
	v.await("workflows/salvage/KEY", `"result":"first second"`)
	if !v.doubtsOldRepeat() {
		v.t.Error("a repeat from before the expired keys was not in doubt")
	}
	endAll(t, v.runningServer)
}

// describeExpiry returns the stored gaps, TTLs and retentions of a stopped directory. It fails unless each sort is there.
func describeExpiry(t *testing.T, dir string) string {
	t.Helper()
	var e msg.Expiry
	visitDirectory(t, salvageConfig(new(pier), Config{DataDir: dir}), func(p *engine.Partition) { e = p.Expiry() })

	var text strings.Builder
	var hasNewTTL, hasTombstones, isAssumed bool
	for _, gap := range e.Gaps {
		fmt.Fprintln(&text, "gap", int64(gap.From), int64(gap.To))
	}
	for _, ttl := range e.TTLs {
		fmt.Fprintln(&text, "ttl", ttl.Kind, ttl.TTL, int64(ttl.Since))
		hasNewTTL = hasNewTTL || ttl.Since != 0
	}
	for _, r := range e.Retentions {
		fmt.Fprintln(&text, "retention", r.Kind, r.Retention, r.Tombstones, r.Foreign, int64(r.AssumedAt))
		hasTombstones = hasTombstones || r.Tombstones
		isAssumed = isAssumed || r.AssumedAt != 0
	}

	if len(e.Gaps) == 0 || !hasNewTTL || !hasTombstones || !isAssumed {
		t.Fatalf("got the expiry\n%s\nwant a gap, a new TTL, tombstones and an assumed retention", &text)
	}
	return text.String()
}
