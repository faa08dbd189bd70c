//go:build integration

package buckettest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/store/backup/s3"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestBucketServesThroughAProxy(t *testing.T) {
	fulltest.Slow(t, "starts SeaweedFS")
	s := bucket.ForTest(t)
	for name, test := range map[string]func(*testing.T, *bucket.Server, *Proxy, backup.Store){
		"conditions hold unless they are ignored": testConditions,
		"wrong keys are rejected":                 testWrongKeys,
		"requests are delayed and refused":        testDelayAndOutage,
		"only flipped downloads reach a caller":   testFaults,
	} {
		t.Run(name, func(t *testing.T) {
			p := NewProxy(t, s)
			test(t, s, p, open(t, s.Address(t.Name()), p.Getenv))
		})
	}
	t.Run("both clients keep the contract of a bucket", func(t *testing.T) {
		p := NewProxy(t, s)
		library, err := s3.OpenBucket(s.Address("library"), p.Getenv)
		if err != nil {
			t.Fatal(err)
		}
		testContract(t, library)
		testContract(t, p.Client("plain"))
	})
}

func open(t *testing.T, address string, getenv func(string) string) backup.Store {
	t.Helper()
	store, err := s3.Open(address, getenv)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func testConditions(t *testing.T, _ *bucket.Server, p *Proxy, store backup.Store) {
	replace := func(content, version string, want error) string {
		t.Helper()
		next, err := store.Replace(t.Context(), "claim", []byte(content), version)
		if !errors.Is(err, want) {
			t.Fatalf("write %s over version %q: got %v, want %v", content, version, err, want)
		}
		return next
	}
	first := replace("a", "", nil)
	replace("b", "", host.ErrInUse)
	replace("c", first, nil)
	replace("d", first, host.ErrInUse)
	p.IgnoreConditions(true)
	replace("e", "", nil)
	replace("f", first, nil)
	p.IgnoreConditions(false)
	replace("g", first, host.ErrInUse)
	if got, _, err := store.Get(t.Context(), "claim"); string(got) != "f" {
		t.Errorf("got %q and %v, want f", got, err)
	}
	if puts, gets := p.Requests(http.MethodPut), p.Requests(http.MethodGet); puts != 7 || gets != 1 {
		t.Errorf("got %d PUT and %d GET, want 7 and 1", puts, gets)
	}
}

func testWrongKeys(t *testing.T, s *bucket.Server, p *Proxy, _ backup.Store) {
	store := open(t, s.Address("keys"), func(name string) string {
		if name == "AWS_SECRET_ACCESS_KEY" {
			return "wrong"
		}
		return p.Getenv(name)
	})
	for _, ignore := range []bool{false, true} {
		p.IgnoreConditions(ignore)
		if _, err := store.Replace(t.Context(), "claim", []byte("a"), ""); err == nil {
			t.Errorf("ignore conditions %v: a write with a wrong key has succeeded", ignore)
		}
	}
}

func testDelayAndOutage(t *testing.T, s *bucket.Server, p *Proxy, store backup.Store) {
	const delay = 200 * time.Millisecond
	p.SetDown(true)
	ctx, cancel := context.WithTimeout(t.Context(), delay)
	defer cancel()
	if err := store.Put(ctx, "lost", []byte("a")); err == nil {
		t.Error("a write has succeeded during an outage")
	}
	store = open(t, s.Address(t.Name()), s.Proxy(t).Getenv)
	if list, err := store.List(t.Context()); err != nil || len(list) > 0 {
		t.Errorf("another proxy: got %v and %v, want no object", list, err)
	}
	p.SetDown(false)
	p.SetDelay(delay)
	began := time.Now()
	_, err := open(t, s.Address(t.Name()), p.Getenv).List(t.Context())
	if took := time.Since(began); err != nil || took < delay {
		t.Errorf("got %v after %v, want a list after at least %v", err, took, delay)
	}
}

// testFaults also shows that the server checks Content-MD5: it stores no flipped upload.
func testFaults(t *testing.T, _ *bucket.Server, p *Proxy, store backup.Store) {
	p.SetFaults(1, 40)
	wrong := 0
	for n := 0; len(p.Faults()) < 5; n++ {
		if n == 500 {
			t.Fatalf("got the faults %v, want five kinds", p.Faults())
		}
		name := fmt.Sprint(n)
		content := bytes.Repeat([]byte(name), 10_000)
		if err := store.Put(t.Context(), name, content); err != nil {
			t.Fatal(err)
		}
		got, _, err := store.Get(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, content) {
			wrong++
		}
	}
	if want := p.Faults()[faulttest.FlipDownload]; wrong != want {
		t.Errorf("got %d wrong objects, want %d; faults: %v", wrong, want, p.Faults())
	}
}
