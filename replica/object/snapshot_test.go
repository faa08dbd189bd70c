//go:build linux || darwin || windows

package object

// These tests restart real nodes from snapshots, also with other types.

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// closeAfterSnapshot closes a node when it has stored a snapshot with all commands so far.
func closeAfterSnapshot[V, C, R any](t *testing.T, n *Node[V, C, R]) {
	t.Helper()
	_, err := n.Read(t.Context(), *new(C))
	noError(t, err)
	durable := make(chan struct{})
	inspect(t, n, func(d *desk[V, C, R]) bool {
		d.object.log.Compact()
		d.whenDurable(func() { close(durable) })
		return true
	})
	<-durable
	noError(t, n.Close())
}

// restartsUnnoticed runs a command in a group of three, and restarts some nodes one by one from snapshots.
// After a second command, each node must give the wanted result to a read.
func restartsUnnoticed[V any](t *testing.T, restarts int, first, second func(*V), see func(*V) string, want string) {
	t.Helper()
	change := func(v *V, command int) string {
		[]func(*V){first, second}[command](v)
		return ""
	}
	read := func(v *V, _ int) string { return see(v) }
	group := networks(t, 3)
	var nodes []*Node[V, int, string]
	for _, network := range group {
		nodes = append(nodes, start(t, network, quick, change, read))
	}
	wantResult(t, nodes[0].Do, 0, "")

	for i := range restarts {
		closeAfterSnapshot(t, nodes[i])
		nodes[i] = start(t, group[i], quick, change, read)
	}
	wantResult(t, nodes[2].Do, 1, "")

	for _, n := range nodes {
		wantResult(t, n.Read, 0, want)
	}
}

func TestRestoredNodeKeepsSharedAccountsAndZones(t *testing.T) {
	t.Parallel()
	type bank struct {
		ByID, ByMail map[string]*account
		Due          time.Time
	}
	zone := inZone(t, "America/New_York").Location()
	open := func(b *bank) {
		a := &account{}
		*b = bank{map[string]*account{"7": a}, map[string]*account{"ann": a}, time.Date(2027, 3, 1, 9, 0, 0, 0, zone)}
	}
	pay := func(b *bank) {
		b.ByID["7"].Balance += 100
		b.Due = b.Due.AddDate(0, 1, 0)
	}
	see := func(b *bank) string { return fmt.Sprint(b.ByMail["ann"].Balance, b.Due.UTC().Format(" 15:04")) }

	restartsUnnoticed(t, 1, open, pay, see, "100 13:00")
}

func TestRestoredNodeTellsEmptyMapsFromNil(t *testing.T) {
	t.Parallel()
	type teams map[string]map[string]bool
	found := func(all *teams) { *all = teams{"empty": {}, "nil": nil} }
	join := func(all *teams) { (*all)["empty"]["ann"] = true }
	invite := func(all *teams) {
		for _, members := range *all {
			if members != nil {
				members["ann"] = true
			}
		}
	}
	see := func(all *teams) string { return fmt.Sprint(*all) }

	restartsUnnoticed(t, 3, found, join, see, "map[empty:map[ann:true] nil:map[]]")
	restartsUnnoticed(t, 1, found, invite, see, "map[empty:map[ann:true] nil:map[]]")
}

type (
	pointsAndBalance struct{ Points, Balance int32 }
	onlyBalance      struct{ Balance int32 }
)

// startWithValue starts a node whose command sets the value from JSON, and whose read prints it.
func startWithValue[V any](t *testing.T, network live.Config) (*Node[V, string, string], error) {
	show := func(v *V, _ string) string { return fmt.Sprint(*v) }
	n, err := Start(network, quick, func(v *V, text string) string {
		return fmt.Sprint(json.Unmarshal([]byte(text), v))
	}, show)
	if err == nil {
		t.Cleanup(func() { _ = n.Close() })
	}
	return n, err
}

// opensAs restarts a node with another type of value, and leaves it running.
func opensAs[V any](t *testing.T, network live.Config, want string) *Node[V, string, string] {
	t.Helper()
	n, err := startWithValue[V](t, network)
	noError(t, err)
	wantResult(t, n.Read, "", want)
	return n
}

func refusesAs[V any](t *testing.T, network live.Config, text string) {
	t.Helper()
	_, err := startWithValue[V](t, network)
	wantRefusal(t, err, text)
}

func storeAccount(t *testing.T, network live.Config) *Node[pointsAndBalance, string, string] {
	n := opensAs[pointsAndBalance](t, network, "{0 0}")
	wantResult(t, n.Do, `{"Points": 7, "Balance": 5000}`, "<nil>")
	return n
}

func TestValueWithAMovedFieldIsRefusedAndTheDataStays(t *testing.T) {
	t.Parallel()
	network := networks(t, 1)[0]
	closeAfterSnapshot(t, storeAccount(t, network))

	for range 2 {
		refusesAs[onlyBalance](t, network, "value.Balance is stored as field 2, not as field 1")
		refusesAs[struct{ Points, Balance uint32 }](t, network, "value.Points is stored as int, not as uint")
	}

	opensAs[pointsAndBalance](t, network, "{7 5000}")
}

// All these deployments start from the first snapshot, whose names the last one has in other places.
func TestValueMayBeRenamedWidenedAndExtendedStepByStep(t *testing.T) {
	t.Parallel()
	network := networks(t, 1)[0]
	closeAfterSnapshot(t, storeAccount(t, network))

	refusesAs[struct{ Old, Balance, Points int64 }](t, network, "value.Points is stored as field 1")
	noError(t, opensAs[struct{ Old, Balance int64 }](t, network, "{7 5000}").Close())
	noError(t, opensAs[struct{ Old, Balance, Points int64 }](t, network, "{7 5000 0}").Close())
	opensAs[struct{ Old, Balance int32 }](t, network, "{7 5000}")
}

func TestDroppedFieldKeepsItsPlaceWhileTheSnapshotHasIt(t *testing.T) {
	t.Parallel()
	type (
		dropped  struct{ Points int32 }
		replaced struct{ Points, Debt int32 }
	)
	network := networks(t, 1)[0]
	closeAfterSnapshot(t, storeAccount(t, network))
	noError(t, opensAs[dropped](t, network, "{7}").Close())

	refusesAs[replaced](t, network, "value.Debt would read the dropped field value.Balance")

	n := opensAs[dropped](t, network, "{7}")
	wantResult(t, n.Do, `{"Points": 8}`, "<nil>")
	closeAfterSnapshot(t, n)
	opensAs[replaced](t, network, "{8 0}")
}

func TestCommandOrResultWithSwappedFieldsIsRefusedWithoutASnapshot(t *testing.T) {
	t.Parallel()
	type (
		move    struct{ From, To string }
		swapped struct{ To, From string }
	)
	network := networks(t, 1)[0]
	pay := func(paid *string, m move) move {
		*paid += m.To
		return move{To: *paid}
	}
	n := start(t, network, quick, pay, pay)
	wantResult(t, n.Do, move{"ann", "bob"}, move{To: "bob"})
	noError(t, n.Close())

	swappedCommand := func(*string, swapped) (m move) { return m }
	_, err := Start(network, quick, swappedCommand, swappedCommand)
	wantRefusal(t, err, "command.To is stored as field 2, not as field 1")
	swappedResult := func(*string, move) (m swapped) { return m }
	_, err = Start(network, quick, swappedResult, swappedResult)
	wantRefusal(t, err, "result.From is stored as field 1, not as field 2")

	wantResult(t, start(t, network, quick, pay, pay).Read, move{}, move{To: "bob"})
}

func TestMemberWithAMovedFieldStopsAtTheSnapshotAndOthersJoin(t *testing.T) {
	t.Parallel()
	group := networks(t, 3)
	first := group[0]
	first.Peers = map[replica.ID]string{1: first.Peers[1]}
	leader := storeAccount(t, first)
	moved, err := startWithValue[onlyBalance](t, group[1])
	noError(t, err)
	extended, err := startWithValue[struct{ Points, Balance, Debt int64 }](t, group[2])
	noError(t, err)

	for _, id := range []replica.ID{2, 3} {
		noError(t, leader.Change(t.Context(), raft.Member{ID: id, Role: raft.Learner, Address: group[1].Peers[id]}))
	}

	wantResult(t, extended.Read, "", "{7 5000 0}")
	livetest.Eventually(t, "the stop", func() bool { return moved.live.Err() != nil })
	wantRefusal(t, moved.Close(), "value.Balance is stored as field 2")
}

func TestMemberThatHasStoredNothingJoinsWithCorrectedTypes(t *testing.T) {
	t.Parallel()
	group := networks(t, 2)
	first := group[0]
	first.Peers = map[replica.ID]string{1: first.Peers[1]}
	leader := storeAccount(t, first)
	moved, err := startWithValue[onlyBalance](t, group[1])
	noError(t, err)
	noError(t, leader.Change(t.Context(), raft.Member{ID: 2, Role: raft.Learner, Address: group[1].Peers[2]}))
	livetest.Eventually(t, "the stop", func() bool { return moved.live.Err() != nil })
	wantRefusal(t, moved.Close(), "value.Balance is stored as field 2")

	// A read may be answered before the leader's snapshot is on this node's disk.
	corrected, synced := opensAs[pointsAndBalance](t, group[1], "{7 5000}"), newCall[bool]()
	_, err = ask(t.Context(), corrected, synced, func() { corrected.desk.whenDurable(func() { synced.end(true, nil) }) })
	noError(t, err)
	noError(t, corrected.Close())

	refusesAs[onlyBalance](t, group[1], "value.Balance is stored as field 2")
}

func TestSnapshotOfALaterEncodingIsRefused(t *testing.T) {
	for _, snapshot := range []string{"\x00\x03\x00", snapshotMark, snapshotMark + "\x05", ""} {
		_, _, err := cutTypes([]byte(snapshot))
		wantRefusal(t, err, "unknown encoding")
	}
}

// storedBank is the value of the golden stores. Their snapshot has one account of 5 under two names, an empty
// team and noon in New York. One command follows, which adds 100 under the first name.
type storedBank struct {
	Accounts map[string]*account
	Teams    map[string][]string
	Due      time.Time
}

func TestStoredBanksOpenWithTheMeaningOfTheirRelease(t *testing.T) {
	see := func(b *storedBank, _ int) string {
		return fmt.Sprintf("%d %d %#v %s", b.Accounts["7"].Balance, b.Accounts["ann"].Balance, b.Teams["red"], b.Due.AddDate(0, 1, 0).UTC().Format("15:04"))
	}
	pay := func(b *storedBank, amount int) string {
		b.Accounts["7"].Balance += amount
		return "paid"
	}
	banks := replica.NewSystem(func(c *replica.Context, deliver func(Reply[string])) *Object[storedBank, int, string] {
		return New(c, pay, see, deliver)
	}, (*Object[storedBank, int, string]).Ask)

	for release, want := range map[string]string{"0.9.0": "105 5 []string(nil) 17:00", "0.10.0": "105 105 []string{} 16:00"} {
		var stores replica.Stores
		text, err := os.ReadFile("testdata/stores-" + release + ".json")
		noError(t, errors.Join(err, json.Unmarshal(text, &stores)))

		value := askStored(t, banks, stores, Request[int]{}).Result
		repeated := askStored(t, banks, stores, Request[int]{Client: "founder", Number: 1}).Result

		if value != want || repeated != "founded" {
			t.Errorf("%s: got %q and %q, want %q and the stored reply", release, value, repeated, want)
		}
	}
}
