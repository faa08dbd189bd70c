//go:build integration

package postgres

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestRemovedFileStaysWhileItIsNamedOrHeldAndAnIdleOwnerSendsNothing(t *testing.T) {
	var clock clock
	address := newURL(t)
	w := own(t, address, withRows, clock.set)
	follower := join(t, address)
	file := w.file(t, 1, 2)
	must(t, w.publish(file))
	_, release, err := w.files().Hold()
	must(t, err)
	_, _, err = follower.files().Hold()
	must(t, err)
	wantError(t, "publish of a follower", follower.publish(), host.ErrFenced)
	w.files().Remove(file.ID)
	w.wantFiles(t, &clock, file)

	before := w.cluster.pool.Stat().AcquireCount()
	clock.pass()
	must(t, w.files().sweep())
	if sent := w.cluster.pool.Stat().AcquireCount() - before; sent != 0 {
		t.Errorf("got %d statements of an idle owner, want none", sent)
	}

	must(t, w.publish())
	w.wantFiles(t, &clock, file)
	release()
	w.wantFiles(t, &clock)
	wantError(t, "read of the follower", follower.read(file), host.ErrTrimmed)

	file = w.file(t, 2, 1)
	must(t, w.publish(file))
	w.files().Remove(file.ID)
	clock.pass()
	must(t, errors.Join(w.publish(), w.files().sweep(), follower.read(file))) // its minute begins now
}

func TestFileThatIsWrittenAgainHasOnlyItsNewSlices(t *testing.T) {
	var clock clock
	w := own(t, newURL(t), withRows, clock.set)
	first := w.file(t, 1, 3)
	w.files().Remove(first.ID)
	aborted, err := w.files().Create(first.ID)
	must(t, err)
	must(t, aborted.Write(make([]byte, writtenAtOnce)))
	aborted.Abort()
	second, empty := w.file(t, 1, 2), w.file(t, 2, 0)
	w.wantFiles(t, &clock, second, empty)
	must(t, w.publish(second, empty))
	if _, err := w.writeFile(1, 1); err == nil {
		t.Error("got no error for the id of a published file")
	}
	must(t, w.read(second))
}

func TestLargeFileTakesFewStatementsAndAPageForEachSlice(t *testing.T) {
	w := own(t, newURL(t))
	w.padding = 8116 - len(sliceOf(host.FileID{Epoch: 1}, 1000, 0))
	before := w.cluster.pool.Stat().AcquireCount()
	file := w.file(t, 1, 1024)
	if sent := w.cluster.pool.Stat().AcquireCount() - before; sent > 9 {
		t.Errorf("got %d transactions for 8 MiB, want at most 9", sent)
	}
	must(t, w.read(file))
	if got := w.number(t, `SELECT pg_relation_size(reltoastrelid) FROM pg_class WHERE oid = 'store_slice'::regclass`); got != 0 {
		t.Errorf("got %d bytes outside the pages of the slices, want none", got)
	}
}

func TestDamageOfFilesAndManifestsIsFound(t *testing.T) {
	w := own(t, newURL(t), withRows)
	for name, damage := range []string{
		`UPDATE store_slice SET body = body || 'x'::bytea WHERE n = 1`,
		`DELETE FROM store_slice WHERE n = 0; UPDATE store_slice SET n = 0 WHERE n = 2`,
		`DELETE FROM store_slice WHERE n = 1`,
	} {
		w.run(t, `TRUNCATE store_slice`)
		file := w.file(t, byte(name), 3)
		w.run(t, damage)
		err := w.read(file)
		if wantError(t, damage, err, host.ErrCorrupt); !strings.Contains(fmt.Sprint(err), file.ID.String()) {
			t.Errorf("%s: got %v, want the name of the file", damage, err)
		}
		if name > 0 {
			wantError(t, "publish after "+damage, w.publish(file), host.ErrCorrupt)
		}
	}
	w.run(t, `TRUNCATE store_slice, store_file`)
	one, other := w.file(t, 10, 1), w.file(t, 11, 1)
	must(t, w.publish(one, other))
	w.run(t, `UPDATE store_slice s SET sum = o.sum, body = o.body FROM store_slice o WHERE o.key <> s.key`)
	wantError(t, "slice of another file", w.read(one), host.ErrCorrupt)
	for _, damage := range []string{`UPDATE store_manifest SET checkpoints[4] = 2`, `DELETE FROM store_manifest`} {
		w.run(t, damage)
		_, err := w.files().Manifest()
		wantError(t, damage, err, host.ErrCorrupt)
	}
}

func TestOwnerNoticesThatFilesOrAManifestAreGone(t *testing.T) {
	w := own(t, newURL(t), withRows)
	file := w.file(t, 1, 1)
	unfinished, err := w.files().Create(host.FileID{Epoch: 1})
	must(t, err)
	must(t, unfinished.Write(make([]byte, writtenAtOnce)))
	w.run(t, `TRUNCATE store_file, store_slice`)
	wantError(t, "read", w.read(file), host.ErrRewound)
	wantError(t, "publish", w.publish(file), host.ErrRewound)
	wantError(t, "sync", unfinished.Sync(), host.ErrRewound)
	must(t, errors.Join(w.publish(), w.publish()))
	w.run(t, `UPDATE store_manifest SET serial = serial - 1`)
	wantError(t, "publish after a lost manifest", w.publish(), host.ErrRewound)
	must(t, errors.Join(w.acquire(), w.publish()))
}

func TestLateAttemptReplacesNoManifestAndNamesNoDroppedFile(t *testing.T) {
	var clock clock
	w := own(t, newURL(t), withRows, clock.set)
	first, second, f := w.file(t, 1, 1), w.file(t, 2, 1), w.files()
	must(t, errors.Join(w.publish(first), w.publish(second)))
	attempt := func(serial int64) {
		t.Helper()
		f.sent = serial
		if stored, err := f.store(encodeManifest(manifestOf(first)), int64(w.epoch), w.cluster.self[:]); stored || err != nil {
			t.Fatalf("serial %d: got %v and %v, want a refusal", serial, stored, err)
		}
		w.wantManifest(t, second)
	}
	attempt(1)
	f.Remove(first.ID)
	w.wantFiles(t, &clock, second)
	attempt(3)
}

func TestFilesOfAFailedPublicationStayUntilTheNextOne(t *testing.T) {
	var clock clock
	w := own(t, newURL(t), withRows, clock.set)
	first, second := w.file(t, 1, 1), w.file(t, 2, 1)
	must(t, w.publish(first))
	w.run(t, `CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER fill AFTER UPDATE ON store_manifest FOR EACH ROW EXECUTE FUNCTION fill()`)
	wantError(t, "publish", w.publish(second), host.ErrFull)
	w.files().Remove(first.ID)
	w.files().Remove(second.ID)
	w.wantFiles(t, &clock, first, second)
	w.run(t, `DROP TRIGGER fill ON store_manifest`)
	must(t, w.publish())
	w.wantFiles(t, &clock)
}

func TestFilesWaitThroughLostAnswersAndOutagesUntilTheHostIsClosed(t *testing.T) {
	p, address := newProxy(t, newURL(t))
	var clock clock
	w := own(t, address, withRows, clock.set)
	first := w.file(t, 1, 2) // prepares the statements, so that the lost answers are those of commits
	must(t, w.publish(first))
	p.loseAnswer()
	second := w.file(t, 2, 2)
	p.loseAnswer()
	w.files().sent++
	if stored, err := w.files().store(encodeManifest(manifestOf(second)), int64(w.epoch), w.cluster.self[:]); !stored || err != nil {
		t.Fatalf("got %v and %v after a lost answer, want a stored manifest", stored, err)
	}
	w.wantManifest(t, second)
	p.cut()
	w.wantFiles(t, &clock, first, second)

	p.close()
	results := []<-chan error{
		start(func() error { return w.read(first) }),
		start(func() error { return w.publish(first) }),
		start(func() error { _, err := w.writeFile(3, 1); return err }),
	}
	livetest.Eventually(t, "the read and the write wait", func() bool { return len(w.cluster.fileReads) > 0 && len(w.cluster.fileWork) > 0 })
	must(t, w.group().Close())
	for _, result := range results {
		wantError(t, "after Close", <-result, fs.ErrClosed)
	}
}

func TestReadsOfFilesDelayNoAppendAndNeedNoTurnOfTheLog(t *testing.T) {
	address := newURL(t)
	w := own(t, address+"&connections=5", func(c *Config) { c.answerTimeout = time.Minute })
	file := w.file(t, 1, 2)
	for _, err := range w.log.Frames(1) { // as recovery does
		must(t, errors.Join(err, w.read(file)))
	}
	locker := connectTo(t, server.URL())
	_, err := locker.Exec(t.Context(), `BEGIN; LOCK `+w.cluster.target.schema+`.store_slice`)
	must(t, err)
	var readers sync.WaitGroup
	for range 40 {
		readers.Go(func() {
			if err := w.read(file); err != nil {
				t.Error(err)
			}
		})
	}
	livetest.Eventually(t, "a read waits", func() bool {
		return w.number(t, `SELECT count(*) FROM pg_locks WHERE NOT granted AND relation = 'store_slice'::regclass`) == 1
	})
	beat(t, w.cluster)
	must(t, errors.Join(w.append(1), w.cluster.Mark(t.Context(), nil), locker.Close(t.Context())))
	readers.Wait()
}

func TestManifestIsConfirmedOnlyIfTheStandbyHasIt(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	primary := database.ForTest(t, "fsync=off")
	standby := newStandby(t, primary)
	must(t, primary.WaitForStandby(t.Context()))
	both := urlOf(address(t, primary), address(t, standby))
	w := join(t, both, withRows)
	livetest.Eventually(t, "the standby is synchronous", func() bool {
		return w.number(t, `SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'`) == 1
	})
	w.run(t, `CHECKPOINT`) // the process that makes commits wait has read the setting then
	must(t, w.acquire())
	first, second := w.file(t, 1, 1), w.file(t, 2, 1)
	must(t, w.publish(first))
	standby.Kill()
	published := start(func() error { return w.publish(second) })
	for range 2 {
		livetest.Eventually(t, "the manifest waits for the standby", func() bool {
			return len(published) > 0 || w.number(t, `SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity WHERE wait_event = 'SyncRep'`) > 0
		})
	}
	primary.Kill()
	must(t, errors.Join(standby.Start(t.Context()), standby.Promote()))
	wantError(t, "publish", <-published, host.ErrDead)
	next := own(t, both)
	next.wantManifest(t, first)
	must(t, next.read(first))
}

func TestFirstManifestEndsTheCheckpoints(t *testing.T) {
	address := newURL(t)
	var clock clock
	w := own(t, address, clock.set)
	must(t, w.group().Publish(w.checkpoint(t)))
	follower := join(t, address)
	listed, err := follower.group().Current()
	must(t, err)
	wantError(t, "publish before the raise", w.publish(), host.ErrIncompatible)
	must(t, errors.Join(host.Raise(t.Context(), follower.group(), msg.FormatRows), w.publish(), follower.load(listed[0])))
	clock.pass()
	must(t, w.group().sweep())
	if rows := w.number(t, `SELECT (SELECT count(*) FROM checkpoint) + (SELECT count(*) FROM slice)`); rows != 0 {
		t.Errorf("got %d rows of checkpoints, want none", rows)
	}
	wantError(t, "load", follower.load(listed[0]), host.ErrTrimmed)
	_, err = follower.group().Current()
	wantError(t, "list", err, host.ErrIncompatible)
	wantError(t, "publish a checkpoint", w.group().Publish(w.checkpoint(t)), host.ErrIncompatible)
}

// TestClusterOfFormat2GetsTheTablesButNoManifestWhileItsNodeRuns has a node whose row says format 2.
// Such a release refuses a cluster whose format is above its own, as this one does.
func TestClusterOfFormat2GetsTheTablesButNoManifestWhileItsNodeRuns(t *testing.T) {
	address := newURL(t)
	old := own(t, address, func(c *Config) { c.Reader = msg.FormatQueues })
	beat(t, old.cluster)
	old.run(t, `UPDATE node SET format = 2; DROP TABLE `+fileTables)
	w := join(t, address)
	w.file(t, 1, 1)
	wantError(t, "raise", host.Raise(t.Context(), w.group(), msg.FormatRows), host.ErrOlderNode)
	must(t, old.append(1))
	if format := w.number(t, `SELECT format FROM cluster`); format != 2 {
		t.Errorf("got format %d, want 2", format)
	}
	must(t, errors.Join(old.cluster.Close(), host.Raise(t.Context(), w.group(), msg.FormatRows)))
	if format := w.number(t, `SELECT format FROM cluster`); format != 3 {
		t.Errorf("got format %d after the raise, want 3", format)
	}
	w.run(t, `DROP TABLE `+fileTables)
	wantRefusal(t, Config{URL: address}, "format 3 needs files: the tables "+fileTables+" do not exist")
	w.run(t, fmt.Sprint(`UPDATE cluster SET format = `, msg.FormatNewest+1))
	wantRefusal(t, Config{URL: address}, "use a newer Holdfast")
}

func TestRoleWithoutTheTablesOfFilesIsRefusedUntilItGetsThem(t *testing.T) {
	address, role := newURL(t), fmt.Sprint("plain", schemas.Add(1))
	admin := join(t, address)
	schema := admin.cluster.target.schema
	grant := fmt.Sprintf(`GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA %s TO %s`, schema, role)
	admin.run(t, fmt.Sprintf(`DROP TABLE %s; CREATE ROLE %s LOGIN; GRANT USAGE ON SCHEMA %s TO %[2]s; %[4]s`, fileTables, role, schema, grant))
	plain := Config{URL: address + "&user=" + role, Reader: msg.FormatServedMin}

	wantRefusal(t, plain, "run host/postgres/files.sql in schema "+schema)
	admin.run(t, filesSQL)
	wantRefusal(t, plain, "permission denied for tables "+fileTables)
	if format, nodes := admin.number(t, `SELECT format FROM cluster`), admin.number(t, `SELECT count(*) FROM node`); format != 1 || nodes != 1 {
		t.Errorf("got format %d and %d nodes after the refusals, want 1 and 1", format, nodes)
	}

	admin.run(t, grant)
	w := own(t, plain.URL, withRows)
	must(t, w.publish(w.file(t, 1, 1)))
}

// lacksKey refuses the slices that begin with a text.
type lacksKey string

func (lacksKey) Frame(*host.Frame) error { return nil }

func (k lacksKey) Slice(slice []byte) error {
	if bytes.HasPrefix(slice, []byte(k)) {
		return host.ErrIncompatible
	}
	return nil
}

func TestNodeNeedsTheKeysOfTheManifestAndOfItsFiles(t *testing.T) {
	address := newURL(t)
	w := own(t, address, withRows)
	first := w.file(t, 1, 1)
	must(t, errors.Join(w.publish(first), w.acquire()))
	second := w.file(t, 2, 1)
	must(t, w.publish(first, second))
	for _, key := range []lacksKey{"manifest", "1-", "2-"} {
		wantRefusal(t, Config{URL: address, KeyCheck: key}, "check the encryption keys")
	}
	must(t, w.publish(second))
	join(t, address, func(c *Config) { c.KeyCheck = lacksKey("1-") })
}

func TestImportPublishesFilesAndBeginsAgainWithoutThem(t *testing.T) {
	address := newURL(t)
	s, err := OpenSite(t.Context(), address)
	must(t, err)
	defer s.Close()
	entry := host.Transfer{ID: "in", Peer: "dir", Partitions: 1, Groups: 1}
	var file host.File
	for name := range byte(2) {
		must(t, s.Begin(t.Context(), entry))
		hosts, err := s.Hosts(t.Context())
		must(t, err)
		w := &writer{cluster: s.cluster, log: hosts[0].Log()}
		if m, err := host.FilesOf(hosts[0]).Manifest(); err != nil || !m.IsZero() || w.number(t, `SELECT count(*) FROM store_slice`) != 0 {
			t.Fatalf("got %+v and %v, or slices, want an empty site", m, err)
		}
		file = w.file(t, name, 2)
		must(t, errors.Join(host.Raise(t.Context(), hosts[0], msg.FormatRows), w.publish(file), hosts[0].Close()))
	}
	must(t, s.Finish(t.Context(), entry))
	var clock clock
	w := own(t, address, clock.set)
	w.wantFiles(t, &clock, file)
	w.wantManifest(t, file)
}
