package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/holdfast-io/holdfast/internal/base/heap"
)

// Run runs the workloads of the options and prints a line for each to stdout. It shows the
// progress on stderr. SIGINT and SIGTERM end the run, which then removes its files, too.
func Run(ctx context.Context, options Options, stdout, stderr io.Writer) (err error) {
	if err := options.Validate(); err != nil {
		return err
	}
	heap.Keep() // as every program that serves
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	b := &bench{options: options, stdout: stdout, stderr: &lockedWriter{to: stderr}, progress: newProgress(stderr)}
	b.table.to = stdout
	defer b.progress.end()
	if options.Against != "" {
		return b.against(ctx)
	}
	if b.profiles, err = startProfiles(&options); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.profiles.close()) }()
	return b.withBucket(ctx, func() error {
		for _, w := range options.workloads {
			if err := b.workload(ctx, w); err != nil {
				return fmt.Errorf("%s: %w", w.name, err)
			}
		}
		return nil
	})
}

// bench is one run of the command.
type bench struct {
	options        Options
	stdout, stderr io.Writer
	progress       *progress
	profiles       *profiles
	table          table
	bucket         *bucketAccess // nil without --files
}

func (b *bench) workload(ctx context.Context, w *workload) error {
	for _, callers := range w.callers(b.options.callers) {
		if b.options.Instructions {
			if err := b.countInstructions(ctx, w, callers); err != nil {
				return err
			}
			continue
		}
		if w.special != nil {
			if err := w.special(ctx, b, callers); err != nil {
				return err
			}
			continue
		}
		r, err := b.line(ctx, w, callers)
		if err != nil {
			return err
		}
		b.progress.clear()
		if err := b.print(r, func() error { return b.table.row(r) }); err != nil {
			return err
		}
	}
	return nil
}

func removeDirectory(name string) error {
	if err := os.RemoveAll(name); err != nil {
		return fmt.Errorf("remove the data of the measurement: %w", err)
	}
	return nil
}

// progress shows the current measurement in one line of a terminal. It writes nothing to
// files and pipes.
type progress struct {
	mu    sync.Mutex
	to    io.Writer
	shown bool
}

func newProgress(to io.Writer) *progress {
	file, ok := to.(*os.File)
	if !ok {
		return &progress{}
	}
	info, err := file.Stat()
	if err != nil || info.Mode()&fs.ModeCharDevice == 0 {
		return &progress{}
	}
	return &progress{to: to}
}

func (p *progress) show(format string, arguments ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.to != nil {
		fmt.Fprint(p.to, "\r\x1b[K"+fmt.Sprintf(format, arguments...))
		p.shown = true
	}
}

func (p *progress) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.shown {
		fmt.Fprint(p.to, "\r\x1b[K")
		p.shown = false
	}
}

func (p *progress) end() { p.clear() }
