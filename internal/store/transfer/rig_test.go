//go:build integration

package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// newURL returns the address of an empty database.
func newURL(t *testing.T) string {
	fulltest.Slow(t, "starts a real database")
	return database.ForTest(t).URL()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openDatabase(t *testing.T, url string) *postgres.Site {
	s, err := postgres.OpenSite(t.Context(), url)
	must(t, err)
	t.Cleanup(s.Close)
	return s
}

func onDisk(disk *simdisk.Disk, dir string, partitions int) embedded.Config {
	return embedded.Config{Dir: dir, Identity: host.Identity{Partitions: partitions}, FS: world.Filesystem(disk), LockWait: -1,
		FrameBytesMax: 4096, SegmentBytes: 16 << 10, Background: func(work func()) { work() }}
}

// memorySite is a cluster in memory.
type memorySite struct {
	name   string
	entry  host.Transfer
	member *memory.Member
	epoch  msg.Epoch // of its logs
}

func (s *memorySite) Name() string { return s.name }

func (s *memorySite) Transfer(context.Context) (host.Transfer, error) { return s.entry, nil }

func (s *memorySite) Hosts(ctx context.Context) (list []host.Host, err error) {
	for g := range s.member.Identity().Groups {
		h, err := s.member.Host(ctx, uint16(g), s.epoch)
		if err != nil {
			return nil, err
		}
		list = append(list, h)
	}
	return list, nil
}

func (s *memorySite) Begin(_ context.Context, t host.Transfer) error {
	c := memory.ClusterConfig{Config: memory.Config{Identity: host.Identity{Partitions: t.Partitions, Groups: t.Groups}}}
	s.entry, s.member = t, memory.NewCluster(c).Join(host.NodeID{1}, "")
	return nil
}

func (s *memorySite) Finish(context.Context, host.Transfer) error {
	s.entry.Stage = host.StageLive
	return nil
}

func (s *memorySite) Retire(_ context.Context, t host.Transfer) error {
	s.entry = t
	return nil
}

func quiet(string, int, int) {}

// Numbers of entities for fill.
const (
	oldEntities = 20 // are stored in checkpoints of format 1, in 2 partitions
	rowEntities = 50 // and any other number are stored as rows of the newest format
)

// fill makes an empty site live, with entities that have 100 bytes of state.
func fill(t testing.TB, s host.Site, partitions, entities int) {
	t.Helper()
	entry := host.Transfer{Stage: host.StageIncoming, ID: "first", Partitions: partitions, Groups: 1}
	if entities == oldEntities {
		must(t, s.Begin(t.Context(), entry))
		publishStoredCheckpoints(t, s)
		must(t, s.Finish(t.Context(), entry))
		return
	}

	var all []*engine.Partition
	for n := range partitions {
		all = append(all, engine.New(engine.Config{Partition: msg.Partition(n), Partitions: partitions}))
	}
	for n := range entities {
		ref := msg.Ref{Kind: "cell", Key: fmt.Sprint("key-", n)}
		p := msg.PartitionOf(ref, "", partitions)
		must(t, all[p].Apply(&msg.Record{Partition: p, Index: all[p].Index() + 1, Instance: ref,
			Changes: []msg.Change{{Kind: msg.ChangeRoot, Value: fmt.Appendf(nil, "%100d", n)}}}))
	}
	must(t, writeRows(t.Context(), &Config{Target: s, Progress: quiet}, entry, all, msg.FormatNewest, recovery.Duty{}, &Report{Entities: entities}))
	must(t, s.Finish(t.Context(), entry))
}

// publishStoredCheckpoints gives a site the checkpoints that release 0.9.0 took of oldEntities.
func publishStoredCheckpoints(t testing.TB, s host.Site) {
	var stored []struct {
		Start msg.Index
		Slice []byte
	}
	text, err := os.ReadFile("testdata/checkpoints.json")
	must(t, err)
	must(t, json.Unmarshal(text, &stored))

	hosts, err := s.Hosts(t.Context())
	must(t, err)
	for n, c := range stored {
		snapshots := hosts[n%len(hosts)].Snapshots()
		w, err := snapshots.Create(msg.Partition(n))
		must(t, err)
		must(t, errors.Join(w.Write(c.Slice), w.Sync()))
		checkpoint := host.Checkpoint{Partition: msg.Partition(n), Start: c.Start, End: c.Start, Frame: 1}
		must(t, snapshots.Publish([]host.Published{{Checkpoint: checkpoint, Writer: w}}))
	}
	for _, h := range hosts {
		must(t, h.Close())
	}
}

// wantFilled fails the test unless a site is live, and has the entities of fill at their places, as rows of the
// format that a transfer gives them.
func wantFilled(t *testing.T, s host.Site, entities int) {
	t.Helper()
	if entry, err := s.Transfer(t.Context()); entry.Stage != host.StageLive {
		t.Fatalf("%s is %q, want live: %v", s.Name(), entry.Stage, err)
	}
	opened, err := openSite(t.Context(), &Config{}, s, storeBytes)
	must(t, err)
	defer func() { must(t, opened.close(nil)) }()
	all, reader, err := load(t.Context(), &Config{}, opened, func(int, int) {})
	must(t, err)
	want := msg.FormatNewest
	if entities == oldEntities {
		want = msg.FormatServedMin
	}
	if reader != want || len(opened.stores) != len(opened.hosts) {
		t.Fatalf("%s has format %d and rows in %d of %d log groups, want %d and rows in all", s.Name(), reader, len(opened.stores), len(opened.hosts), want)
	}
	for n := range entities {
		ref := msg.Ref{Kind: "cell", Key: fmt.Sprint("key-", n)}
		if got := all[msg.PartitionOf(ref, "", len(all))].State(ref).Root.Body; !slices.Equal(got, fmt.Appendf(nil, "%100d", n)) {
			t.Fatalf("%s: got %q", ref, got)
		}
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}
