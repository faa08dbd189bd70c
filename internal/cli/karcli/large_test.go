//go:build integration

package karcli_test

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: an actor's value of 15.9 MB is exact through kills, a backup and a restore, on each kind of server.
// Method: an application of kar-sdk replaces the value and counts, while each server is killed in turn.
// The test computes the value too, and compares hashes.

const largeBytes = 15_900_000

// noise returns the text that fleet.js stores for a seed.
func noise(t *testing.T, seed, length int) []byte {
	block, err := aes.NewCipher(bytes.Repeat([]byte{byte(seed)}, 16))
	if err != nil {
		t.Fatal(err)
	}
	stream := make([]byte, length/4*3)
	cipher.NewCTR(block, make([]byte, 16)).XORKeyStream(stream, stream)
	return base64.StdEncoding.AppendEncode(nil, stream)
}

// storage has the data of a kind of server.
type storage struct {
	kind  string // single, replicas or cluster
	flags []string
	dir   string
	db    *database.Server // of a cluster
}

func newStorage(t *testing.T, kind string, flags []string) *storage {
	s := &storage{kind: kind, flags: flags, dir: t.TempDir()}
	if kind == "cluster" {
		s.db = database.ForTest(t)
	}
	return s
}

func (s *storage) data(server int) string { return filepath.Join(s.dir, fmt.Sprint(server)) }

// fleet is the servers of a storage, with the application and a caller.
type fleet struct {
	*drill
	servers []*supervised
	client  *sidecar.Caller
}

func (s *storage) start(t *testing.T) *fleet {
	f := &fleet{drill: newDrill(t)}
	f.crowded = slices.Contains(s.flags, ballasttest.Flag)
	var addresses, peers []string
	for range map[string]int{"single": 1, "replicas": 3, "cluster": 2}[s.kind] {
		addresses = append(addresses, livetest.FreeAddress(t))
		peers = append(peers, livetest.FreeAddress(t))
	}

	for n, address := range addresses {
		place := []string{"--data", s.data(n)}
		switch s.kind {
		case "replicas":
			place = append(place, "--replicas", strings.Join(peers, ","), "--advertise", peers[n])

			// A busy machine needs seconds for one large record, and would hold an election at each attempt to write it.
			place = append(place, "--heartbeat", "1s")
		case "cluster":
			place = []string{"--cluster", s.db.URL(), "--groups", "2"}
		}
		serve := launcher.Self(slices.Concat([]string{"serve", "--listen", address, "--partitions", "4"}, place, s.flags)...)
		f.servers = append(f.servers, f.supervise(fmt.Sprint("server", n), launcher.Config{Command: serve}))
	}

	f.address = strings.Join(addresses, ",")
	f.startReplicas(1, "Counter", "node", "testdata/node/fleet.js")
	f.client = f.caller()
	return f
}

// operate runs a command of holdfast, again while the servers elect a leader.
func operate(t *testing.T, arguments ...string) {
	t.Helper()
	livetest.Eventually(t, fmt.Sprint(arguments, " succeeds"), func() bool {
		return cli.Run(t.Context(), cli.Process{Arguments: arguments, Getenv: func(string) string { return "" }, Stdout: t.Output(), Stderr: t.Output()}) == 0
	})
}

// restoreTo makes a backup of running servers, and restores it into an empty storage.
func (f *fleet) restoreTo(from, to *storage) {
	if from.db != nil {
		if err := from.db.CopyTo(to.db, "--compress=0"); err != nil {
			f.t.Fatal(err)
		}
		operate(f.t, "cluster", "mark-restored", "--cluster", to.db.URL(), "--activate")
		return
	}

	archive := filepath.Join(f.dir, "archive")
	operate(f.t, "backup", "--to", archive, "--server", f.address)
	for n := range f.servers {
		data := to.data(n)
		if to.kind == "replicas" {
			data = filepath.Join(data, "copy")
		}
		if n == 0 {
			operate(f.t, "restore", "--from", archive, "--data", data, "--activate")
		} else if err := os.CopyFS(data, os.DirFS(filepath.Join(to.data(0), "copy"))); err != nil {
			f.t.Fatal(err)
		}
	}
}

// send makes an invocation of the actor, and checks its status.
func (f *fleet) send(kind remote.InvocationKind, method string, body []byte, status int) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), patience)
	defer cancel()
	r, err := f.deliver(ctx, f.client, &remote.Invocation{Kind: kind, Target: remote.Target{App: "drill", Type: "Counter", ID: "map"},
		Path: "/" + method, ContentType: "application/kar+json", Body: body})
	if err != nil || int(r.Status) != status {
		f.t.Fatalf("%s: got %+v and the error %v, want status %d", method, r, err, status)
	}
}

// wantValue checks that the actor has stored a number of values, and has the last one.
func (f *fleet) wantValue(count int) {
	f.t.Helper()
	want := fmt.Sprintf(`"%d %x"`, count, sha256.Sum256(noise(f.t, count, largeBytes)))
	if got := f.invoke(f.client, "map", "digest"); got != want {
		f.t.Fatalf("got the count and the hash %s, want %s", got, want)
	}
}

// storeThroughKills returns the number of values that it has stored.
func (f *fleet) storeThroughKills() (count int) {
	// The first value shares its record with the arguments of the next invocation.
	count++
	file := filepath.Join(f.dir, "queued")
	f.send(remote.InvocationTell, "store", fmt.Appendf(nil, "[%d,%d,%q]", count, largeBytes, file), http.StatusAccepted)
	f.send(remote.InvocationTell, "unknown", noise(f.t, 0, 8_000_000), http.StatusAccepted)
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		f.t.Fatal(err)
	}
	f.wantValue(count)

	// A kill comes at any time of a write, or soon after it.
	store := func() { f.invoke(f.client, "map", "store", count, largeBytes) }
	count++
	began := time.Now()
	store()
	took := time.Since(began)
	for _, victim := range append([]*supervised{f.replicas[0].sidecar}, fulltest.Sample(f.t, 1, f.servers)...) {
		count++
		killed := make(chan struct{})
		time.AfterFunc(rand.N(took*3/2), func() {
			victim.kill()
			close(killed)
		})
		store()
		<-killed
		f.wantValue(count)
	}

	for _, server := range f.servers {
		server.kill()
	}
	f.wantValue(count)
	return count
}

// exceed checks that larger writes get 413, and change nothing.
func (f *fleet) exceed(count int) {
	if got := f.invoke(f.client, "map", "survive", 17_000_000); !strings.Contains(got, "the body has more than 16646144 bytes") {
		f.t.Errorf("got %s for a value of 17 MB, want the limit", got)
	}
	f.send(remote.InvocationCall, "storeTwice", []byte("[9000000]"), http.StatusRequestEntityTooLarge)
	f.wantValue(count)
}

func TestLargeValueIsExactThroughKillsAndARestore(t *testing.T) {
	fulltest.Drill(t)
	if _, err := os.Stat("testdata/node/node_modules/kar-sdk"); err != nil {
		t.Skip("kar-sdk is not installed: run npm ci in internal/cli/karcli/testdata/node")
	}
	keys := filepath.Join(t.TempDir(), "keys")
	if err := keyring.Add(keys, "first"); err != nil {
		t.Fatal(err)
	}

	type setting struct {
		name  string
		flags []string
	}
	settings := []setting{{"default", nil}, {"encrypted with little memory", []string{ballasttest.Flag, "--encryption-keys", keys}}}

	for _, kind := range fulltest.Sample(t, 1, []string{"single", "replicas", "cluster"}) {
		for _, s := range fulltest.Sample(t, 1, settings) {
			t.Run(kind+"/"+s.name, func(t *testing.T) {
				original, restored := newStorage(t, kind, s.flags), newStorage(t, kind, s.flags)
				var count int
				stored := t.Run("original", func(t *testing.T) {
					f := original.start(t)
					count = f.storeThroughKills()
					f.exceed(count)
					f.restoreTo(original, restored)
				})
				if !stored {
					return
				}

				f := restored.start(t)
				f.wantValue(count)
				f.invoke(f.client, "map", "store", count+1, largeBytes)
				f.wantValue(count + 1)
			})
		}
	}
}
