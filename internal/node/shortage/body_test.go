package shortage

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/web"
)

// Goal: a body is refused only on evidence. Method: a fake process with a level of 60 MiB, in virtual time.

func withWatch(t *testing.T, test func(t *testing.T, p *fakeProcess, w *Watch)) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProcess{bytesMax: 100 * mebibyte}
		w := start(p, func() {}, slog.New(slog.DiscardHandler))
		defer w.Close()
		test(t, p, w)
	})
}

// use sets the live memory, as the last look has seen it.
func use(p *fakeProcess, w *Watch, mebibytes int64) {
	p.with(func() { p.live, p.seen = mebibytes*mebibyte, mebibytes*mebibyte })
	w.look(false)
}

func wantAdmitted(t *testing.T, w *Watch, what string, bytes int, want bool) *Body {
	t.Helper()
	b, got := w.AdmitBody(bytes, Handled)
	if got != want {
		t.Errorf("%s: got admitted %v, want %v", what, got, want)
	}
	return b
}

func TestBodyIsRefusedOnlyIfAFreshMeasurementLeavesNoRoom(t *testing.T) {
	withWatch(t, func(t *testing.T, p *fakeProcess, w *Watch) {
		use(p, w, 20)
		first := wantAdmitted(t, w, "the first", 6*mebibyte, true)
		wantAdmitted(t, w, "one that fits", 6*mebibyte, true)
		if got := w.collections.Load(); got != 0 {
			t.Errorf("got %d collections below the level, want none", got)
		}

		wantAdmitted(t, w, "one too many", 6*mebibyte, false)
		wantAdmitted(t, w, "a smaller one, after the refused one has left", mebibyte, true).End()
		first.End()
		wantAdmitted(t, w, "one in the place of the first", 6*mebibyte, true)

		p.with(func() { p.live = mebibyte })
		<-time.After(collectPauseMin)
		wantAdmitted(t, w, "one for which only the old measurement has no room", 6*mebibyte, true)
	})
}

func TestStoredBodyCountsMoreThanAHandledOne(t *testing.T) {
	withWatch(t, func(t *testing.T, _ *fakeProcess, w *Watch) {
		defer wantAdmitted(t, w, "the first", 3*mebibyte, true).End()
		if _, admitted := w.AdmitBody(8*mebibyte, Stored); admitted {
			t.Error("a stored body is admitted")
		}
		wantAdmitted(t, w, "a handled one", 8*mebibyte, true).End()
	})
}

func TestSmallBodiesAndTheOnlyLargeOnePassInAShortage(t *testing.T) {
	withWatch(t, func(t *testing.T, p *fakeProcess, w *Watch) {
		use(p, w, 70)
		defer wantAdmitted(t, w, "the only large one", 8*mebibyte, true).End()
		wantAdmitted(t, w, "a small one", largeBodyBytes-1, true)
		wantAdmitted(t, w, "a second large one", largeBodyBytes, false)
	})
}

func TestAFewBodiesPassWhileCachesFillTheMemory(t *testing.T) {
	withWatch(t, func(t *testing.T, p *fakeProcess, w *Watch) {
		use(p, w, 58)
		for range 3 {
			defer wantAdmitted(t, w, "one of three", mebibyte, true).End()
		}
		wantAdmitted(t, w, "one beyond the assured share", mebibyte, false)
	})
}

func TestRefusalsShareACollection(t *testing.T) {
	withWatch(t, func(t *testing.T, p *fakeProcess, w *Watch) {
		use(p, w, 40)
		defer wantAdmitted(t, w, "the first", 6*mebibyte, true).End()
		for range 100 {
			wantAdmitted(t, w, "one too many", mebibyte, false)
		}
		if got := w.collections.Load(); got != 1 {
			t.Errorf("got %d collections, want 1", got)
		}
	})
}

func TestSlowBodyCountsAtItsCostOnlyOnceItIsWhole(t *testing.T) {
	withWatch(t, func(t *testing.T, p *fakeProcess, w *Watch) {
		use(p, w, 40)
		r := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(make([]byte, 4*mebibyte+2)))
		r, slow := w.CountBody(r, Stored)
		receive := func(bytes int) {
			if _, err := io.ReadFull(r.Body, make([]byte, bytes)); err != nil {
				t.Fatal(err)
			}
		}

		receive(4 * mebibyte)
		wantAdmitted(t, w, "beside one that arrives", 8*mebibyte, false)
		<-time.After(2 * arrivalTime)
		wantAdmitted(t, w, "beside one that has stopped", 8*mebibyte, true).End()
		receive(1)
		wantAdmitted(t, w, "beside one that trickles", 8*mebibyte, true).End()
		receive(1)
		wantAdmitted(t, w, "beside the whole one", 8*mebibyte, false)

		if slow.End(); w.bodies.count != 0 || w.bodies.copies != 0 {
			t.Errorf("got %d bodies with %d bytes at the end, want none", w.bodies.count, w.bodies.copies)
		}
	})
}

func TestBodyOfARequestThatWaitsCountsOnlyByMeasurement(t *testing.T) {
	withWatch(t, func(t *testing.T, p *fakeProcess, w *Watch) {
		for n := range int64(7) {
			use(p, w, 8*n)
			defer wantAdmitted(t, w, "a waiting call", 8*mebibyte, true).End()
			<-time.After(2 * settleTime)
		}
	})
}

func TestBodyCountsByItsBytesAndIsReadToItsEndWhenRefused(t *testing.T) {
	withWatch(t, func(t *testing.T, p *fakeProcess, w *Watch) {
		use(p, w, 30)
		post := func(from io.Reader, length int64) (*http.Request, *Body) {
			r := httptest.NewRequest(http.MethodPost, "/", from)
			r.ContentLength = length
			return w.CountBody(r, Handled)
		}

		slow, body := post(bytes.NewReader(make([]byte, 4*mebibyte)), 1<<30)
		defer body.End()
		if _, err := io.ReadFull(slow.Body, make([]byte, 3*mebibyte)); err != nil {
			t.Fatal(err)
		}

		for _, c := range []struct {
			bytes, length int64
			want          error
		}{
			{4 * mebibyte, 4 * mebibyte, nil},
			{8 * mebibyte, 8 * mebibyte, web.ErrNoRoom},
			{8 * mebibyte, -1, web.ErrNoRoom},
			{4 * mebibyte, -1, nil},
		} {
			from := bytes.NewReader(make([]byte, c.bytes))
			r, body := post(from, c.length)
			if _, err := web.ReadBody(httptest.NewRecorder(), r, 8*mebibyte); !errors.Is(err, c.want) || from.Len() > 0 {
				t.Errorf("%d bytes of length %d: got %v with %d unread, want %v with none", c.bytes, c.length, err, from.Len(), c.want)
			}
			body.End()
		}
	})
}
