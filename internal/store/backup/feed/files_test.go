package feed

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// filesHost is a tightHost with files.
type filesHost struct{ tightHost }

func (h filesHost) Files() host.Files { return host.FilesOf(h.Host) }

func TestHoldEndsWhenItsTargetGoesAway(t *testing.T) {
	for name, end := range map[string]func(*Feed){
		"released":  func(f *Feed) { f.Release("a") },
		"replaced":  func(f *Feed) { f.SendManifest(io.Discard, "a", msg.FormatRows) },
		"forgotten": func(f *Feed) { _ = f.Forget("a") },
		"closed":    (*Feed).Close,
		"silent":    func(*Feed) { time.Sleep(holdIdleMax + time.Second) },
		"too many targets": func(f *Feed) {
			for range targetsMax {
				_, _ = f.Register(Report{Target: NewID()})
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			data, _ := memory.New(memory.Config{Identity: host.Identity{Partitions: 1}}).Open()
			config := Config{Host: tightHost{data, &tightLog{Log: data.Log()}}, Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
			if host.FilesOf(New(config).Host()) != nil {
				t.Fatal("the feed adds files to a host without them")
			}
			config.Host = filesHost{config.Host.(tightHost)}
			f, id := New(config), host.FileID{Epoch: 1}
			defer f.Close()
			files := host.FilesOf(f.Host())
			_, _, acquired := f.Host().Log().Acquire(t.Context())
			w, _ := files.Create(id)
			if err := errors.Join(acquired, w.Write([]byte("rows")), w.Sync(), host.Raise(t.Context(), f.Host(), msg.FormatRows),
				files.Publish(host.Manifest{Bytes: []byte("1"), Files: []host.File{{ID: id, Slices: 1}}})); err != nil {
				t.Fatal(err)
			}
			_, _ = f.Register(Report{Target: "a"})
			f.SendManifest(io.Discard, "a", msg.FormatRows)
			_ = files.Publish(host.Manifest{Bytes: []byte("2")})
			files.Remove(id)
			for range 3 {
				time.Sleep(holdIdleMax - time.Second)
				var answer bytes.Buffer
				if f.SendFile(&answer, "a", 0, msg.FormatRows); !bytes.Contains(answer.Bytes(), []byte("rows")) {
					t.Fatalf("%s: got %q, want the file while the target reads", name, &answer)
				}
			}
			end(f)
			if _, err := files.Read(id, 0, 1); err == nil {
				t.Errorf("%s: the file is still held", name)
			}
		})
	}
}
