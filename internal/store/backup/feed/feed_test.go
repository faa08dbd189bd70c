package feed

import (
	"log/slog"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// tightHost has one byte for each frame, and a disk that can be full.
type tightHost struct {
	host.Host
	log *tightLog
}

func (h tightHost) Log() host.Log                             { return h.log }
func (tightHost) LogBytes(from, before msg.FrameNumber) int64 { return max(0, int64(before-from)) }

type tightLog struct {
	host.Log
	room      error
	shortages uint64
}

func (l *tightLog) Room() error       { return l.room }
func (l *tightLog) Shortages() uint64 { return l.shortages }

func TestLogIsKeptOnlyWithinTheBounds(t *testing.T) {
	data, err := embedded.Open(embedded.Config{Dir: t.TempDir(), Identity: host.Identity{Partitions: 1}, FrameBytesMax: 1 << 10, SegmentBytes: 16 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer data.Close()
	for name, end := range map[string]func(*Feed, *tightLog){
		"too much log": func(f *Feed, _ *tightLog) { f.config.LogBytesMax-- },
		"full disk":    func(_ *Feed, l *tightLog) { l.room = host.ErrFull },
		"shortage":     func(_ *Feed, l *tightLog) { l.shortages++ },
		"forgotten":    func(f *Feed, _ *tightLog) { _ = f.Forget("a") },
		"too many targets": func(f *Feed, _ *tightLog) {
			for range targetsMax {
				_, _ = f.Register(Report{Target: NewID(), Last: 20})
			}
		},
	} {
		log := &tightLog{Log: data.Log()}
		f := New(Config{Host: tightHost{data, log}, Dir: t.TempDir(), LogBytesMax: 10, Logger: slog.New(slog.DiscardHandler)})
		if _, _, err := f.Host().Log().Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := f.Register(Report{Target: "a", Last: 4}); err != nil {
			t.Fatal(err)
		}
		before := f.keep(15)
		end(f, log)
		if after := f.keep(15); before != 5 || after != 15 {
			t.Errorf("%s: kept the log from frame %d and then %d, want 5 and 15", name, before, after)
		}
	}
}
