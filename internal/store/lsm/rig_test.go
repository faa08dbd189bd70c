package lsm

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const lastKey = "\xff\xff"

// faulty is the files of a memory host, with faults.
type faulty struct {
	host.Files

	mutex  sync.Mutex
	fail   func(step string) error // steps that end in "ed" have had their effect
	damage func(id host.FileID, number int, slice []byte) []byte
	steps  map[string]int
	synced []host.FileID
}

func (f *faulty) step(name string) error {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.steps[name]++
	if f.fail == nil {
		return nil
	}
	return f.fail(name)
}

func (f *faulty) setFail(fail func(step string) error) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.fail = fail
}

// failAt makes one kind of step fail.
func (f *faulty) failAt(name string, err error) {
	f.setFail(func(step string) error { return map[string]error{name: err}[step] })
}

// takeSteps returns the numbers of calls since it was last called.
func (f *faulty) takeSteps() (steps map[string]int) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	steps, f.steps = f.steps, map[string]int{}
	return steps
}

func (f *faulty) around(before, after string, do func() error) error {
	if err := f.step(before); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	return f.step(after)
}

func (f *faulty) Create(id host.FileID) (host.SnapshotWriter, error) {
	if err := f.step("create"); err != nil {
		return nil, err
	}
	w, err := f.Files.Create(id)
	return faultyWriter{w, f, id}, err
}

func (f *faulty) Read(id host.FileID, first, count int) ([][]byte, error) {
	if err := f.step("read"); err != nil {
		return nil, err
	}
	list, err := f.Files.Read(id, first, count)
	for i := 0; i < len(list) && f.damage != nil; i++ {
		list[i] = f.damage(id, first+i, list[i])
	}
	return list, err
}

func (f *faulty) Remove(id host.FileID) {
	_ = f.step("remove")
	f.Files.Remove(id)
}

func (f *faulty) Publish(m host.Manifest) error {
	return f.around("publish", "published", func() error { return f.Files.Publish(m) })
}

type faultyWriter struct {
	host.SnapshotWriter
	files *faulty
	id    host.FileID
}

func (w faultyWriter) Write(slice []byte) error {
	if err := w.files.step("write"); err != nil {
		return err
	}
	return w.SnapshotWriter.Write(slice)
}

func (w faultyWriter) Sync() error {
	w.files.mutex.Lock()
	w.files.synced = append(w.files.synced, w.id)
	w.files.mutex.Unlock()
	return w.files.around("sync", "synced", w.SnapshotWriter.Sync)
}

// rig has a store on a memory host, and a model of it.
type rig struct {
	compared int // every other comparison reads backwards
	testing.TB
	rows.Store
	config Config
	shared *Shared
	memory *memory.Store
	host   *memory.Host
	files  *faulty
	epoch  msg.Epoch
	random *rand.Rand
	model  *rows.Memory
	index  msg.Index // of the last publication
}

// inBubble runs a test with a small store and a fake clock. The bubble fails if a goroutine is left.
func inBubble(t *testing.T, keys *keyring.Ring, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) { test(newRig(t, Config{Bytes: 2 << 20, Stores: 16, Keys: keys, Local: true})) })
}

func newRig(t testing.TB, c Config) *rig {
	r := &rig{TB: t, config: c, memory: memory.New(memory.Config{}), random: rand.New(rand.NewPCG(1, 0)), model: new(rows.Memory)}
	r.boot()
	r.must(r.open())
	t.Cleanup(func() { r.must(r.shared.Close()) })
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// boot opens the host and acquires it.
func (r *rig) boot() {
	var err error
	r.host, err = r.memory.Open()
	r.must(err)
	r.epoch, _, err = r.host.Log().Acquire(context.Background())
	r.must(err)
	r.must(host.Raise(context.Background(), r.host, msg.FormatRows))
	r.files = &faulty{Files: r.host.Files(), steps: map[string]int{}}
}

func (r *rig) manifest() host.Manifest {
	m, err := r.files.Manifest()
	r.must(err)
	return m
}

// open opens the current manifest with an empty cache.
func (r *rig) open() (err error) {
	if r.shared != nil {
		r.must(r.shared.Close())
	}
	r.shared = New(r.config)
	r.Store, err = r.shared.Open(r.files, r.manifest(), r.epoch)
	return err
}

func (r *rig) write(changes ...rows.Change) {
	r.Helper()
	r.must(r.Write(changes))
	r.must(r.model.Write(changes))
}

func (r *rig) publish() error {
	r.index++
	return r.Publish([]host.Checkpoint{{Start: r.index, End: r.index}})
}

// settle lets compactions and chores end.
func (r *rig) settle() {
	time.Sleep(10 * choreDelay)
	synctest.Wait()
}

func key(n int) string { return fmt.Sprintf("row%06d", n) }

// noise returns bytes that do not compress.
func (r *rig) noise(size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(r.random.Uint32())
	}
	return b
}

// fill writes and publishes the rows below a number.
func (r *rig) fill(count, size int) {
	var changes []rows.Change
	for i := range count {
		changes = append(changes, rows.Change{Key: key(i), Value: r.noise(size)})
	}
	r.write(changes...)
	r.must(r.publish())
}

// compare returns the error of a read, and fails the test if a range differs from the model.
func (r *rig) compare(got, want rows.Reader, from, before string) error {
	r.Helper()
	var lists [2][][]byte
	r.compared++
	for i, reader := range []rows.Reader{got, want} {
		scan := reader.Scan
		if r.compared%2 == 1 {
			scan = reader.ScanBack
		}
		if err := scan(from, before, func(key, value []byte) bool {
			lists[i] = append(lists[i], bytes.Clone(key), bytes.Clone(value))
			return true
		}); err != nil {
			return err
		}
	}
	if len(lists[0]) != len(lists[1]) || !bytes.Equal(bytes.Join(lists[0], nil), bytes.Join(lists[1], nil)) {
		r.Fatalf("the rows from %q before %q differ: got %d, want %d", from, before, len(lists[0])/2, len(lists[1])/2)
	}
	return nil
}

func (r *rig) compareRow(got, want rows.Reader, key string) error {
	r.Helper()
	value, found, err := got.Get(key)
	wanted, exists, _ := want.Get(key)
	if err == nil && (found != exists || !bytes.Equal(value, wanted)) {
		r.Fatalf("row %q: got %d bytes, %v, want %d bytes, %v", key, len(value), found, len(wanted), exists)
	}
	return err
}

func (r *rig) check() {
	r.Helper()
	r.must(r.compare(r.Store, r.model, "", lastKey))
}

// stored returns the number of files that the host has.
func (r *rig) stored() (count int) {
	for _, id := range r.files.synced {
		if _, err := r.files.Files.Read(id, 0, 1); err == nil {
			count++
		}
	}
	return count
}

// ring returns keys from "id" or "id=secret", and nil for none.
func ring(t testing.TB, keys ...string) *keyring.Ring {
	if len(keys) == 0 {
		return nil
	}
	var text []byte
	for _, key := range keys {
		id, _, _ := strings.Cut(key, "=")
		text = fmt.Appendf(text, "%s %s\n", id, base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%32s", key)))
	}
	r, err := keyring.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return r
}
