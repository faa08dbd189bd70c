//go:build integration

package s3_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
)

// Goal: a cluster under load moves its files to a bucket, loses nodes, and has each acknowledged update once.
// Method: each note has one writer, which repeats an update until it is acknowledged, and knows its result.

const (
	writers = 16
	// The notes have 8 MiB that do not shrink, and each of three nodes has littleMemory.
	manyNotes    = 1024
	textBytes    = 8 << 10
	littleMemory = "--memory=2MiB"
)

// load writes notes through all nodes.
type load struct {
	r            *rig
	nodes        [3]atomic.Pointer[node]
	writes       [manyNotes]int // of each note; its writer owns the element
	acknowledged atomic.Int64
	rounds       [writers]atomic.Int64
	spares       atomic.Bool // the notes of log group 0 get only their first write
	ending       atomic.Bool
	running      sync.WaitGroup
}

// textOf returns the text of a write to a note.
func textOf(key, number int) string {
	random := make([]byte, textBytes)
	_, _ = rand.NewChaCha8([32]byte(fmt.Appendf(nil, "%16d%16d", key, number))).Read(random) // it never fails
	return base64.RawURLEncoding.EncodeToString(random)
}

func (l *load) work(writer int) {
	for ; ; l.rounds[writer].Add(1) {
		for key := writer; key < manyNotes; key += writers {
			if l.spares.Load() && l.writes[key] > 0 && msg.PartitionOf(msg.Ref{Kind: "note", Key: strconv.Itoa(key)}, "", groups) == 0 {
				continue
			}
			if l.ending.Load() || !l.write(key) {
				return
			}
		}
	}
}

// write reports whether the next update of a note was acknowledged with the right result.
func (l *load) write(key int) bool {
	number := l.writes[key] + 1
	for ; l.r.Context().Err() == nil; time.Sleep(20 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(l.r.Context(), 20*time.Second)
		status, text := l.nodes[rand.N(len(l.nodes))].Load().ask(ctx, "POST", fmt.Sprint("/v1/entities/note/", key, "/write"), fmt.Sprint(key, "-", number), `"`+textOf(key, number)+`"`)
		if cancel(); mayPass(status) {
			continue
		}
		if status != http.StatusOK || text != strconv.Itoa(number) {
			l.r.Errorf("write %d of note %d: got %d %s", number, key, status, text)
			return false
		}
		l.writes[key] = number
		l.acknowledged.Add(1)
		return true
	}
	return false
}

func (l *load) awaitUpdates(count int64) {
	l.r.Helper()
	want := l.acknowledged.Load() + count
	l.r.await(fmt.Sprint(want, " updates are acknowledged"), func() bool { return l.acknowledged.Load() >= want })
}

// awaitRound waits until each writer has finished its present round.
func (l *load) awaitRound() {
	l.r.Helper()
	var before [writers]int64
	for writer := range before {
		before[writer] = l.rounds[writer].Load()
	}
	l.r.await("a round has ended", func() bool {
		for writer := range before {
			if l.rounds[writer].Load() == before[writer] {
				return false
			}
		}
		return true
	})
}

// replace starts a node with the bucket and an empty cache.
func (l *load) replace(place int) {
	l.r.Helper()
	l.r.cache = l.r.TempDir()
	l.nodes[place].Store(l.r.start(l.r.withFiles(littleMemory)...))
}

// ownerOf returns the place of the node that owns a log group.
func (l *load) ownerOf(group int) (place int) {
	l.r.Helper()
	l.r.await("the log group has an owner", func() bool {
		var url string
		_ = l.r.conn.QueryRow(l.r.Context(), `SELECT url FROM log_group g JOIN node n ON n.id = g.owner WHERE g.id = $1`, group).Scan(&url) // no row: no owner
		for place = range l.nodes {
			if strings.HasSuffix(url, "/"+l.nodes[place].Load().Address()) {
				return true
			}
		}
		return false
	})
	return place
}

const (
	// holdSQL stops the move of a file of log group 0 after its upload, before the database has noted the object.
	holdSQL = `SELECT pg_advisory_lock(20461);
CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	PERFORM pg_advisory_xact_lock_shared(20461) FROM store_file WHERE key = OLD.key AND grp = 0 AND named;
	RETURN OLD;
END $$;
CREATE TRIGGER hold BEFORE DELETE ON store_slice FOR EACH ROW EXECUTE FUNCTION hold()`
	held       = `pg_locks WHERE locktype = 'advisory' AND objid = 20461 AND NOT granted`
	releaseSQL = `SELECT pg_terminate_backend(pid, 60000) FROM ` + held + `; SELECT pg_advisory_unlock(20461)`
)

func (r *rig) execute(sql string) {
	r.Helper()
	_, err := r.conn.Exec(r.Context(), sql)
	r.must(err)
}

func (r *rig) drill() {
	l := &load{r: r}
	l.spares.Store(true) // so that no compaction replaces the files of log group 0 before they move
	for place := range l.nodes {
		l.nodes[place].Store(r.start(r.plain(littleMemory)...))
	}
	r.execute(holdSQL)
	for writer := range writers {
		l.running.Go(func() { l.work(writer) })
	}
	r.Cleanup(l.running.Wait)
	l.awaitRound()
	r.await("log group 0 has files in the database", func() bool { return r.count(namedInDatabase+" AND grp = 0") > 0 })

	r.proxy.SetDelay(30 * time.Millisecond)
	r.proxy.SetFaults(1, 5)
	for place := range l.nodes {
		if place > 0 && len(r.namedObjects()) > 0 {
			r.Fatalf("files are in the bucket, though only %d nodes name it", place)
		}
		l.nodes[place].Load().stop()
		l.replace(place)
	}
	r.await("a file is half moved", func() bool { return r.count(held) > 0 })
	mover := l.ownerOf(0)
	l.nodes[mover].Load().Kill()
	r.execute(releaseSQL)
	l.replace(mover)
	r.awaitMoved()
	l.spares.Store(false)
	l.awaitRound()

	l.outage()
	victim := l.ownerOf(1)
	l.nodes[victim].Load().Kill()
	l.awaitUpdates(manyNotes / 2)
	l.replace(victim)
	l.check()
}

// outage takes the bucket away until files have gone to the database, and waits until they have moved.
func (l *load) outage() {
	r := l.r
	var newest int64
	r.must(r.conn.QueryRow(r.Context(), `SELECT txid_current()`).Scan(&newest))
	r.proxy.SetDown(true)
	l.nodes[0].Load().awaitState(answer.FilesUnreachable)
	r.await("new files are in the database", func() bool {
		return r.count(fmt.Sprint(namedInDatabase, " AND key IN (SELECT key FROM store_slice WHERE xmin::text::bigint > ", newest, ")")) > 0
	})
	l.awaitUpdates(writers)
	r.proxy.SetDown(false)
	r.awaitMoved()
}

// check ends the load and the nodes, and reads all notes through a node that has only the bucket and the database.
func (l *load) check() {
	r := l.r
	l.ending.Store(true)
	l.running.Wait()
	evicted := false
	for place := range l.nodes {
		n := l.nodes[place].Load()
		evicted = evicted || child.HasEvicted(r.Context(), n.Address())
		n.Kill()
	}
	l.replace(0)
	last := l.nodes[0].Load()
	for key, number := range l.writes {
		last.wantNote(strconv.Itoa(key), note{number, textOf(key, number)})
	}
	r.awaitMoved()
	if faults := r.proxy.Faults(); len(faults) == 0 || !evicted || slices.Min(l.writes[:]) == 0 {
		r.Errorf("got the faults %v, evictions: %v, and at least %d writes of each note; want some of each", faults, evicted, slices.Min(l.writes[:]))
	}
	r.Logf("%d updates, %d uploads, faults %v", l.acknowledged.Load(), r.proxy.Requests(http.MethodPut), r.proxy.Faults())
}
