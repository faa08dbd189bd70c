//go:build integration

package proxy_test

import (
	"context"
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: every version opens the entities that a release has stored, and runs their queued commands. Method: a release
// copies the directory of a running server, with one part from before a restart and one from after it. Never change
// what fillRelease stores.

var addRelease = flag.String("add-release", "", "write the golden data of this `version`")

const (
	releaseFile = "frontends/cloudstate.txt"

	ages = 90 * 365 * 24 * time.Hour
	// countedChanges are enough for a snapshot to replace the first deltas of a CRDT.
	countedChanges = 150
)

// releaseParts begin the ids of the entities in the two parts of the data.
var releaseParts = []string{"checkpoint", "log"}

// releaseCRDTs has a value of each type that a counter does not cover, as the delta that creates it.
var releaseCRDTs = map[string]string{
	"gcounter":    `gcounter {increment: 9007199254740993}`,
	"flag":        `flag {value: true}`,
	"gset":        `gset {added {type_url: "t" value: "x"}}`,
	"orset":       `orset {added {type_url: "t" value: "y"}}`,
	"lwwregister": `lwwregister {value {type_url: "t" value: "z"}}`,
	"ormap":       `ormap {added {key {type_url: "t" value: "x"} delta {gcounter {increment: 2}}}}`,
}

func TestEntitiesOfEachReleaseAreOpenedAndContinued(t *testing.T) {
	t.Parallel()
	if *addRelease != "" {
		t.Run("write", writeRelease)
	}
	goldentest.EachRelease(t, releaseFile, func(t *testing.T, dir string) {
		r := serveRelease(t, dir)
		p := r.join(proxy.Config{})
		for _, part := range releaseParts {
			p.finishRelease(part)
		}
	})
}

// serveRelease starts a server with both frontends, as holdfast serve does.
func serveRelease(t *testing.T, dir string) *rig {
	return startRig(t, server.CloudstateConfig{}, func(c *server.Config) {
		c.DataDir = dir
		c.Retention = ages
		c.Frontends = append([]server.Frontend{server.KAR(server.KARConfig{})}, c.Frontends...)
	})
}

func writeRelease(t *testing.T) {
	dir := t.TempDir()
	r := serveRelease(t, dir)
	p := r.join(proxy.Config{})
	p.fillRelease(releaseParts[0])
	r.stop()
	r.start()
	livetest.Eventually(t, "the proxy is back", func() bool {
		_, err := p.call(sourced(releaseParts[0]))
		return err == nil
	})
	p.fillRelease(releaseParts[1])

	// The user function reads no side effect any more, so these stay queued.
	on(p.f, func(ctx context.Context, m sourcedIn) error {
		if m.GetCommand().GetEntityId() == "stalled" {
			<-ctx.Done()
		}
		return ctx.Err()
	})
	for _, part := range releaseParts {
		p.want("", sourced(part+"-sender", "effect "+to("stalled", part+"1"), "effect "+to("stalled", part+"2")))
	}
	livetest.Eventually(t, "the first side effect runs", func() bool { return len(p.f.commands("stalled")) > 0 })
	goldentest.Write(t, *addRelease+"/"+releaseFile, goldentest.Pack(t, os.DirFS(dir)))
}

func (p *process) fillRelease(part string) {
	p.t.Helper()
	p.want("xxxxxx", sourced(part, emits(6)...)) // with a snapshot
	p.want("xxxxxxé", sourced(part, "emit é"), key, "once")
	p.want("old", model.Append(model.Value, part, "old"))

	for range countedChanges {
		p.crdt("PNCounter-"+part, addOne)
	}
	p.wantCRDT("147", "PNCounter-"+part, "update {pncounter {change: -3}}")
	for name, delta := range releaseCRDTs {
		once(p.f, updating(delta))
		p.crdt(part+"-"+name, "")
	}

	p.emit(part+"-consumer", "1", "2")
	p.await(part+"-consumer", "12")
}

// finishRelease checks the data of writeRelease, and continues it. No command may run twice.
func (p *process) finishRelease(part string) {
	p.t.Helper()
	p.want("xxxxxxé", sourced(part, "emit é"), key, "once")
	p.want("xxxxxxénew", sourced(part, "emit new"))
	p.want("oldnew", model.Append(model.Value, part, "new"))

	p.wantCRDT("148", "PNCounter-"+part, addOne)
	for name, delta := range releaseCRDTs {
		before := len(seen[*wire.CrdtStreamIn](p.f))
		p.crdt(part+"-"+name, "")
		if got := seen[*wire.CrdtStreamIn](p.f)[before].GetInit().GetDelta(); !proto.Equal(got, parsed(new(wire.CrdtDelta), delta)) {
			p.t.Errorf("the %s of %s: got %v, want %s", name, part, got, delta)
		}
	}

	p.emit(part+"-consumer", "3")
	p.await(part+"-consumer", "123")

	livetest.Eventually(p.t, "the side effects have run", func() bool {
		got, _ := p.call(sourced("stalled"))
		first := strings.Index(got, part+"1")
		return len(got) == len("checkpoint1checkpoint2log1log2") && first >= 0 && first < strings.Index(got, part+"2")
	})
}
