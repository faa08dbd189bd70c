//go:build integration

package bench

import (
	"log/slog"
	"runtime"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/heap"
)

// stage is a server on a data directory with one caller, for the benchmarks of large entities and long runs.
type stage struct {
	*environment
	b         *testing.B
	directory string
	client    *holdfast.ClientContext
}

func newStage(b *testing.B, parts ...holdfast.Part) *stage {
	heap.Keep() // as every program that serves
	s := &stage{b: b, directory: b.TempDir()}
	s.open(&application{app: holdfast.NewApp("bench", parts...)})
	b.Cleanup(func() { s.must(s.close()) })
	return s
}

func (s *stage) open(app *application) {
	s.environment = newEnvironment(app, 0, 1)
	s.must(s.startIn(s.b.Context(), s.directory, slog.New(slog.DiscardHandler)))
	s.client = s.typed.With(s.b.Context())
}

// restart gives the data to a new server, which has nothing in memory.
func (s *stage) restart() {
	s.must(s.close())
	s.open(s.app)
}

func (s *stage) must(err error) {
	s.b.Helper()
	if err != nil {
		s.b.Fatal(err)
	}
}

// samples has the costs of one operation in each round.
type samples struct{ microseconds, logBytes []float64 }

// round adds the mean cost of some operations to the samples. The time is that of the processors, for the whole process.
func (s *stage) round(into *samples, operations int, do func() error) {
	runtime.GC() // of the last round, which may have measured something else
	logBefore := s.log.written()
	before := usageNow()
	for range operations {
		s.must(do())
	}

	used := usageNow().cpu - before.cpu
	into.microseconds = append(into.microseconds, float64(used.Microseconds())/float64(operations))
	into.logBytes = append(into.logBytes, float64(s.log.written().minus(logBefore).bytes)/float64(operations))
}

// times returns the median ratio of the times of two sets of samples, round by round.
func (own *samples) times(base *samples) float64 {
	var ratios []float64
	for n, used := range own.microseconds {
		ratios = append(ratios, used/base.microseconds[n])
	}
	return medianOf(ratios)
}

// errorOf returns the error of a call.
func errorOf[T any](_ T, err error) error { return err }
