package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// The workload entities measures the cost of many entities: the time of a recovery after a
// kill, and the longest waits that checkpoints cause. It runs this program twice on one
// directory: the first process creates the entities, works and is killed; the second one
// recovers.
const (
	workloadLoad    = "entities-load"
	workloadRecover = "entities-recover"
)

const (
	// entityBytes is the size of the stored state of an entity.
	entityBytes = 200
	// watchers is the number of goroutines that read an entity every watchEvery. No update
	// changes these entities: a read waits only while the loop of its partition is busy.
	watchers   = 4
	watchEvery = time.Millisecond
	// checkpointRounds bounds the repetitions of the work until there is a checkpoint.
	checkpointRounds = 10
	// killAfter is the time of the work before the kill.
	killAfter = 300 * time.Millisecond
	// checked is the number of entities that are read after the recovery.
	checked = 1000
)

// entitiesResult is the line of the workload entities.
type entitiesResult struct {
	Workload    string `json:"workload"`
	Concurrency int    `json:"concurrency"`
	Keys        int    `json:"keys"`
	EntityBytes int    `json:"entity_bytes"`
	GOMAXPROCS  int    `json:"gomaxprocs"`

	loaded
	recovered
	RestartMS float64 `json:"restart_ms"` // from starting the process to its first answer
	DataBytes int64   `json:"data_bytes"` // on the disk after the kill
}

// loaded is the output of the first process.
type loaded struct {
	LoadSeconds      float64 `json:"load_seconds"`
	LoadPerSecond    float64 `json:"load_ops_per_second"`
	OpsPerSecond     float64 `json:"ops_per_second"`
	P50              float64 `json:"p50_us"`
	P99              float64 `json:"p99_us"`
	Seconds          float64 `json:"seconds"`
	Checkpoints      int64   `json:"checkpoints"`                      // number of checkpoints during the work
	CheckpointPause  float64 `json:"checkpoint_pause_ms_max"`          // longest read during a checkpoint
	CheckpointP999   float64 `json:"checkpoint_pause_ms_p999"`         //
	OtherPause       float64 `json:"other_pause_ms_max"`               // longest read without a checkpoint
	OtherP999        float64 `json:"other_pause_ms_p999"`              //
	UpdateMax        float64 `json:"checkpoint_update_ms_max"`         // longest update during a checkpoint
	OtherUpdateMax   float64 `json:"other_update_ms_max"`              // longest update without a checkpoint
	AppendMax        float64 `json:"append_ms_max"`                    // longest append to the log
	SchedulingPause  float64 `json:"scheduling_pause_ms_max"`          // longest wait of one goroutine for another, without a server
	SchedulingP999   float64 `json:"scheduling_pause_ms_p999"`         //
	CheckpointShare  float64 `json:"share_of_looks_during_checkpoint"` // share of the time in which there was a checkpoint
	LoadedMemoryMiB  float64 `json:"memory_mib"`
	UpdatesDiscarded uint64  `json:"errors"`
}

// recovered is the output of the second process.
type recovered struct {
	RecoveryMS        float64 `json:"recovery_ms"` // from opening the directory to the first admitted request
	RecoveredEntities int64   `json:"recovered_entities"`
	RecoveredRecords  int64   `json:"recovered_records"`
	RecoveredFrames   int64   `json:"recovered_frames"`
	Checkpoints       int64   `json:"recovered_checkpoints"`
	StopMS            float64 `json:"stop_ms"` // time of an orderly shutdown with its last checkpoint
	MemoryMiB         float64 `json:"recovered_memory_mib"`
}

// runEntities runs the workload entities: it starts the two processes.
func runEntities(ctx context.Context, b *bench, callers int) (err error) {
	keys, _ := (&workload{special: runEntities}).sizes(b.options.Keys)
	directory, err := makeDirectory(b.options.Data)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, removeDirectory(directory)) }()
	r := &entitiesResult{Workload: "entities", Concurrency: callers, Keys: keys, EntityBytes: entityBytes, GOMAXPROCS: runtime.GOMAXPROCS(0)}
	flags := []string{"--data", directory, "--keys", strconv.Itoa(keys), "--concurrency", strconv.Itoa(callers),
		"--duration", b.options.Duration.String(), "--memory", strconv.FormatInt(b.options.Memory, 10), "--json"}

	b.progress.show("entities: load %d, and work", keys)
	first, err := startChild(b.stderr, append([]string{"bench", "--workload", workloadLoad}, flags...))
	if err != nil {
		return err
	}
	defer first.Kill()
	if err := first.line(ctx, &r.loaded); err != nil {
		return err
	}
	if err := first.wait(ctx, killAfter); err != nil {
		return err
	}
	first.Kill()
	if r.DataBytes, err = sizeOf(directory); err != nil {
		return err
	}

	b.progress.show("entities: recover")
	if b.options.CPUProfile != "" { // other workloads have profiles of the work
		flags = append(flags, "--cpu-profile", b.options.CPUProfile)
	}
	second, err := startChild(b.stderr, append([]string{"bench", "--workload", workloadRecover}, flags...))
	if err != nil {
		return err
	}
	defer second.Kill()
	var ready struct{}
	if err := second.line(ctx, &ready); err != nil {
		return err
	}
	r.RestartMS = milliseconds(time.Since(second.Began()))
	if err := second.line(ctx, &r.recovered); err != nil {
		return err
	}
	b.progress.clear()
	return b.print(r, func() error { return b.entitiesTable(r) })
}

func (b *bench) entitiesTable(r *entitiesResult) error {
	_, err := fmt.Fprintf(b.stdout, `%d entities of %d bytes, loaded in %.1f s (%.0f/s), %.0f MB on disk
  work      %d callers, %.0f updates/s, p50 %.0f µs, p99 %.0f µs, %d checkpoints in %.1f s
  pauses    at most %.1f ms during a checkpoint, %.1f ms without one, %.1f ms for scheduling alone
            (updates %.1f and %.1f ms, one append %.1f ms)
  recovery  %.0f ms for %d entities and %d records; first answer %.0f ms after a restart
`, r.Keys, r.EntityBytes, r.LoadSeconds, r.LoadPerSecond, float64(r.DataBytes)/1e6,
		r.Concurrency, r.OpsPerSecond, r.P50, r.P99, r.loaded.Checkpoints, r.Seconds,
		r.CheckpointPause, r.OtherPause, r.SchedulingPause, r.UpdateMax, r.OtherUpdateMax, r.AppendMax,
		r.RecoveryMS, r.RecoveredEntities, r.RecoveredRecords, r.RestartMS)
	return err
}

func sizeOf(directory string) (bytes int64, err error) {
	err = filepath.WalkDir(directory, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil {
			bytes += info.Size()
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("measure the size of the data: %w", err)
	}
	return bytes, nil
}

// textOf returns a random text for an entity of entityBytes.
func textOf(random *rand.Rand) string {
	const frame = len(`{"Text":""}`)
	text := strconv.FormatUint(random.Uint64(), 36)
	return text + strings.Repeat("x", entityBytes-frame-len(text))
}

// loadEntities is the first process. It works until it is killed.
func loadEntities(ctx context.Context, b *bench, callers int) (err error) {
	keys, _ := (&workload{special: loadEntities}).sizes(b.options.Keys)
	e, err := b.startEnvironment(ctx, b.options.Data, keys, 0, callers, warnings(b.stderr))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, e.close()) }()
	c := e.typed.With(ctx)
	began := time.Now()
	random := rand.New(rand.NewPCG(1, 1))
	text := textOf(random)
	if err := fill(ctx, keys, func(i int) error {
		_, err := put.Call(c, e.keys[i], text)
		return err
	}); err != nil {
		return err
	}
	var r loaded
	took := time.Since(began)
	r.LoadSeconds, r.LoadPerSecond = round(took.Seconds(), 2), round(float64(keys)/took.Seconds(), 0)
	l, err := e.watchCheckpoints(ctx, callers, b.options.Duration)
	if err != nil {
		return err
	}
	l.report(&r)
	if err := b.print(&r, nil); err != nil {
		return err
	}
	go func() { // so that the kill interrupts work
		operations := newOperations(callers, l.newUpdater(ctx, e, &pauses{}))
		measure(ctx, e.host.log, operations, time.Hour, nil)
	}()
	<-ctx.Done()
	return nil
}

// pauses has the times of operations during checkpoints and without one.
type pauses struct{ during, other histogram }

// time adds the time of a call of do.
func (p *pauses) time(s *watchedFiles, do func() error) error {
	active := s.writing.Load() > 0
	began := time.Now()
	err := do()
	took := time.Since(began)
	if active || s.writing.Load() > 0 {
		p.during.add(took)
	} else {
		p.other.add(took)
	}
	return err
}

// checkpointRun has the figures of work during checkpoints.
type checkpointRun struct {
	work        measured
	updates     pauses
	looks       pauses
	appends     histogram
	scheduling  histogram
	checkpoints int64
}

// watchCheckpoints works for a time, or longer until there was a checkpoint.
func (e *environment) watchCheckpoints(ctx context.Context, callers int, howLong time.Duration) (*checkpointRun, error) {
	l := new(checkpointRun)
	looking, err := e.newWatchers(ctx)
	if err != nil {
		return nil, err
	}
	e.host.log.takeTimes()
	before := e.host.files.checkpoints.Load()
	updates := make([]pauses, callers)
	next := 0
	operations := newOperations(callers, func(random *rand.Rand) operation {
		next++
		return l.newUpdater(ctx, e, &updates[next-1])(random)
	})
	done := make(chan struct{})
	var watching sync.WaitGroup
	for i := range looking {
		watching.Go(func() { looking[i].watch(done) })
	}
	watching.Go(func() { l.watchScheduling(done) })
	for range checkpointRounds {
		l.work.merge(measure(ctx, e.host.log, operations, howLong, nil))
		if l.checkpoints = e.host.files.checkpoints.Load() - before; l.checkpoints > 0 || l.work.failure != nil {
			break
		}
	}
	close(done)
	watching.Wait()
	l.appends = e.host.log.takeTimes()
	err = l.work.failure
	for i := range updates {
		l.updates.merge(&updates[i])
	}
	for _, w := range looking {
		l.looks.merge(&w.pauses)
		err = errors.Join(err, w.err)
	}
	return l, errors.Join(err, context.Cause(ctx))
}

func (p *pauses) merge(o *pauses) {
	p.during.merge(&o.during)
	p.other.merge(&o.other)
}

// newUpdater returns a function that makes callers, which write texts to random entities.
func (l *checkpointRun) newUpdater(ctx context.Context, e *environment, p *pauses) func(*rand.Rand) operation {
	c := e.typed.With(ctx)
	return func(random *rand.Rand) operation {
		text := textOf(random)
		return func() error {
			return p.time(e.host.files, func() error {
				_, err := put.Call(c, e.keys[random.IntN(len(e.keys))], text)
				return err
			})
		}
	}
}

func (l *checkpointRun) report(r *loaded) {
	r.OpsPerSecond = round(l.work.perSecond(l.work.operations), 1)
	r.P50, r.P99 = microseconds(l.work.times.quantile(0.5)), microseconds(l.work.times.quantile(0.99))
	r.Seconds, r.UpdatesDiscarded = round(l.work.elapsed.Seconds(), 2), l.work.failures
	r.Checkpoints = l.checkpoints
	r.CheckpointPause, r.CheckpointP999 = milliseconds(l.looks.during.largest), milliseconds(l.looks.during.quantile(0.999))
	r.OtherPause, r.OtherP999 = milliseconds(l.looks.other.largest), milliseconds(l.looks.other.quantile(0.999))
	r.UpdateMax, r.OtherUpdateMax = milliseconds(l.updates.during.largest), milliseconds(l.updates.other.largest)
	r.AppendMax = milliseconds(l.appends.largest)
	r.SchedulingPause, r.SchedulingP999 = milliseconds(l.scheduling.largest), milliseconds(l.scheduling.quantile(0.999))
	r.CheckpointShare = round(per(float64(l.looks.during.total), l.looks.during.total+l.looks.other.total), 3)
	r.LoadedMemoryMiB = round(float64(usageNow().memory)/(1<<20), 0)
}

// watcher reads entities that no update changes, one on each partition. Such a read does not
// wait for the disk.
type watcher struct {
	look   func(partition int) error
	files  *watchedFiles
	first  int
	pauses pauses
	err    error
}

func (e *environment) newWatchers(ctx context.Context) (list []*watcher, err error) {
	c := e.typed.With(ctx)
	keys := make([]string, partitions)
	for p := range keys {
		for salt := 0; ; salt++ {
			keys[p] = "watched-" + strconv.Itoa(p) + "-" + strconv.Itoa(salt)
			if msg.PartitionOf(msg.Ref{Kind: "record", Key: keys[p]}, "", partitions) == msg.Partition(p) {
				break
			}
		}
		if _, err := put.Call(c, keys[p], ""); err != nil {
			return nil, fmt.Errorf("create the entities to watch: %w", err)
		}
	}
	for i := range watchers {
		list = append(list, &watcher{files: e.host.files, first: i * partitions / watchers, look: func(p int) error {
			_, err := look.Call(c, keys[p], noInput)
			return err
		}})
	}
	return list, nil
}

func (w *watcher) watch(done <-chan struct{}) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for p := w.first; ; p = (p + 1) % partitions {
		if err := w.pauses.time(w.files, func() error { return w.look(p) }); err != nil {
			w.err = err
			return
		}
		select {
		case <-tick.C:
		case <-done:
			return
		}
	}
}

// watchScheduling measures the wait for a goroutine that only answers. A read has three such
// changes of goroutines: to the loop, to an executor and back. The longest wait here is the
// share of the machine and of Go's scheduler.
func (l *checkpointRun) watchScheduling(done <-chan struct{}) {
	asked, answered := make(chan struct{}), make(chan struct{})
	defer close(asked)
	go func() {
		for range asked {
			answered <- struct{}{}
		}
	}()
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-done:
			return
		}
		began := time.Now()
		asked <- struct{}{}
		<-answered
		l.scheduling.add(time.Since(began))
	}
}

// recoverEntities is the second process. It prints a line at its first answer, and its
// figures at the end.
func recoverEntities(ctx context.Context, b *bench, callers int) error {
	keys, _ := (&workload{special: recoverEntities}).sizes(b.options.Keys)
	if err := b.profiles.startCPU(); err != nil {
		return err
	}
	began := time.Now()
	said := &recoveryLog{Handler: warnings(b.stderr).Handler()}
	e, err := b.startEnvironment(ctx, b.options.Data, keys, 0, callers, said.logger())
	if err != nil {
		return err
	}
	r := said.recovered()
	r.RecoveryMS = milliseconds(time.Since(began))
	if err := b.profiles.close(); err != nil {
		return errors.Join(err, e.close())
	}
	c := e.typed.With(ctx)
	random := rand.New(rand.NewPCG(2, 2))
	want := len(textOf(random))
	for i := range min(checked, keys) {
		bytes, err := look.Call(c, e.keys[random.IntN(keys)], noInput)
		if err == nil && bytes != want {
			err = fmt.Errorf("the text of an entity has %d bytes after recovery, want %d", bytes, want)
		}
		if err != nil {
			return errors.Join(err, e.close())
		}
		if i == 0 {
			if err := b.print(struct{}{}, nil); err != nil {
				return errors.Join(err, e.close())
			}
		}
	}
	stopping := time.Now()
	if err := e.close(); err != nil {
		return err
	}
	r.StopMS = milliseconds(time.Since(stopping))
	r.MemoryMiB = round(float64(usageNow().memory)/(1<<20), 0)
	return b.print(&r, nil)
}

// parseLine reads a line of a child process.
func parseLine(line []byte, into any) error {
	if err := json.Unmarshal(line, into); err != nil {
		return fmt.Errorf("the measured process printed %.200q, want JSON: %w", line, err)
	}
	return nil
}
