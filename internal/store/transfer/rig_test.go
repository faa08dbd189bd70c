//go:build integration

package transfer

import (
	"context"
	"errors"
	"fmt"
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

// readerOf returns the format that fill gives to a number of entities.
func readerOf(entities int) int {
	if entities%rowEntities == 0 {
		return msg.ReaderRows
	}
	return 1 + entities%2
}

// rowEntities and its multiples are numbers of entities that fill stores as rows.
const rowEntities = 50

// fill makes an empty site live, with entities that have 100 bytes of state.
func fill(t testing.TB, s host.Site, partitions, entities int) {
	t.Helper()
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
	entry := host.Transfer{Stage: host.StageIncoming, ID: "first", Partitions: partitions, Groups: 1}
	if readerOf(entities) == msg.ReaderRows {
		must(t, writeRows(t.Context(), &Config{Target: s, Progress: quiet}, entry, all, 0, recovery.Duty{}, &Report{Entities: entities}))
		must(t, s.Finish(t.Context(), entry))
		return
	}
	must(t, s.Begin(t.Context(), entry))
	_, err := store(t.Context(), &Config{Target: s, Progress: quiet}, all, readerOf(entities))
	must(t, errors.Join(err, s.Finish(t.Context(), entry)))
}

// wantFilled fails the test unless a site is live, and has the entities of fill at their places.
func wantFilled(t *testing.T, s host.Site, entities int) {
	t.Helper()
	if entry, err := s.Transfer(t.Context()); entry.Stage != host.StageLive {
		t.Fatalf("%s is %q, want live: %v", s.Name(), entry.Stage, err)
	}
	opened, err := openSite(t.Context(), &Config{}, s, storeBytes)
	must(t, err)
	defer func() { must(t, opened.close(nil)) }()
	all, reader, err := load(t.Context(), &Config{}, opened, func(int, int) {})
	if must(t, err); reader != readerOf(entities) {
		t.Fatalf("%s has reader %d, want %d", s.Name(), reader, readerOf(entities))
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
