package s3

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

// fault answers a request in place of the fake, which it may use.
type fault func(w http.ResponseWriter, r *http.Request, f *fake)

func refusal(status int, code string) fault {
	return func(w http.ResponseWriter, _ *http.Request, _ *fake) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}
}

// halfAnswer sends the beginning of the answer to a GET, and refuses other requests with half an error.
func halfAnswer(w http.ResponseWriter, r *http.Request, f *fake) {
	whole := httptest.NewRecorder()
	if r.Method == http.MethodGet {
		f.ServeHTTP(whole, r)
	} else {
		refusal(http.StatusInternalServerError, "InternalError")(whole, r, f)
	}
	maps.Copy(w.Header(), whole.Header())
	w.Header().Set("Content-Length", strconv.Itoa(whole.Body.Len()))
	w.WriteHeader(whole.Code)
	_, _ = w.Write(whole.Body.Bytes()[:whole.Body.Len()/2])
	_ = http.NewResponseController(w).Flush()
}

// pipes is a listener in memory, so that the tests run in virtual time.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if conn, open := <-p; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}
func (p pipes) Close() error { close(p); return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	p <- far
	return near, nil
}

// openFaulty returns a store with the object a, whose next requests get a fault, and their number.
func openFaulty(t *testing.T, inject fault) (*store, *atomic.Int64) {
	t.Helper()
	f, faults, listener := &fake{objects: map[string][]byte{"a": []byte("old")}}, new(atomic.Int64), make(pipes)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if faults.Add(-1) >= 0 {
			inject(w, r, f)
		} else {
			f.ServeHTTP(w, r)
		}
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	opened, err := Open("s3://bucket", func(name string) string {
		return map[string]string{"AWS_ENDPOINT_URL": "http://s3.example", "AWS_REGION": "here", "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"}[name]
	})
	if err != nil {
		t.Fatal(err)
	}
	s := opened.(*archive).store
	s.retries.transport = &http.Transport{DialContext: listener.dial, DisableKeepAlives: true}
	return s, faults
}

func TestEachOperationOutlastsEachPassingFault(t *testing.T) {
	for name, c := range map[string]struct {
		times  int64
		inject fault
	}{
		"a conflict":              {3, refusal(http.StatusConflict, "ConditionalRequestConflict")},
		"a long overload":         {30, refusal(http.StatusServiceUnavailable, "SlowDown")},
		"a damaged upload":        {3, refusal(http.StatusBadRequest, "BadDigest")},
		"a closed connection":     {12, func(http.ResponseWriter, *http.Request, *fake) { panic(http.ErrAbortHandler) }},
		"an answer that ends":     {3, halfAnswer},
		"an answer that is stuck": {1, func(w http.ResponseWriter, r *http.Request, f *fake) { halfAnswer(w, r, f); time.Sleep(2 * attemptMax) }},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, faults := openFaulty(t, c.inject)
			ctx := t.Context()
			next := func(err error) {
				t.Helper()
				if err != nil || faults.Swap(c.times) > 0 {
					t.Fatalf("%s: got %v, want success after all faults", name, err)
				}
			}
			next(s.Put(ctx, "b", []byte("b")))
			content, version, err := s.Get(ctx, "a")
			next(err)
			_, err = s.Replace(ctx, "a", []byte("newer"), version)
			next(err)
			next(s.Put(ctx, "c", content))
			next(s.Delete(ctx, "b"))
			list, err := s.List(ctx)
			if next(err); !maps.Equal(list, map[string]int64{"a": 5, "c": 3}) {
				t.Errorf("%s: got %v, want a and c", name, list)
			}
			if _, err = s.Replace(ctx, "a", nil, version); !errors.Is(err, host.ErrInUse) {
				t.Errorf("%s: got %v for a stale version, want %v", name, err, host.ErrInUse)
			}
			time.Sleep(2 * attemptMax) // the stuck handlers end
		})
	}
}

func TestLastingFaultEndsTheOperationWithItsCause(t *testing.T) {
	for _, c := range []struct {
		inject fault
		want   string
		within time.Duration
	}{
		{refusal(http.StatusForbidden, "AccessDenied"), "Access Denied", 0},
		{refusal(http.StatusConflict, "ConditionalRequestConflict"), "ConditionalRequestConflict", time.Minute},
		{func(http.ResponseWriter, *http.Request, *fake) { panic(http.ErrAbortHandler) }, "s3.example", firstAnswerMax},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, faults := openFaulty(t, c.inject)
			faults.Store(1000)
			began := time.Now()
			_, err := s.Replace(t.Context(), "b", nil, "")
			if took := time.Since(began); err == nil || !strings.Contains(err.Error(), c.want) || errors.Is(err, host.ErrInUse) || took < c.within || took > c.within+3*time.Second {
				t.Errorf("got %v after %v, want %s after %v", err, took, c.want, c.within)
			}
		})
	}
}

func TestRepeatedDeleteNeedsNoObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, faults := openFaulty(t, refusal(http.StatusNotFound, "NoSuchKey"))
		faults.Store(2)
		if _, _, err := s.Get(t.Context(), "a"); !errors.Is(err, fs.ErrNotExist) || s.Delete(t.Context(), "a") != nil {
			t.Errorf("got %v from Get, or an error from Delete", err)
		}
	})
}
