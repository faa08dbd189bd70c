package kubernetes

// These tests run pods against an API server in memory, in a bubble of synctest, so that years pass.

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
)

const registrations = "mutatingwebhookconfigurations"

// memoryServer has the chart's three objects, by their collections. It answers GET and PATCH.
type memoryServer struct {
	mutex   sync.Mutex
	objects map[string]object
	version int
	bundles []datedBundle // each caBundle so far
}

type datedBundle struct {
	since time.Time
	pem   []byte
}

func newMemoryServer() *memoryServer {
	s := &memoryServer{objects: map[string]object{}}
	s.set("secrets", object{})
	s.set("leases", object{})
	s.unregister()
	return s
}

// unregister stores the registration as the chart renders it.
func (s *memoryServer) unregister() {
	s.set(registrations, object{"webhooks": []any{object{"name": "a", "clientConfig": object{}}, object{"name": "b", "clientConfig": object{}}}})
}

func (s *memoryServer) set(collection string, o object) {
	s.version++
	o["metadata"] = object{"namespace": "system", "name": "operator", "resourceVersion": strconv.Itoa(s.version)}
	if s.objects[collection] = o; collection == registrations {
		encoded, _ := member(objects(o["webhooks"])[1], "clientConfig")["caBundle"].(string)
		bundle, _ := base64.StdEncoding.DecodeString(encoded)
		s.bundles = append(s.bundles, datedBundle{time.Now(), bundle})
	}
}

func (s *memoryServer) serve(r *http.Request) *http.Response {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	collection, code := path.Base(path.Dir(r.URL.Path)), http.StatusOK
	if r.Method == http.MethodPatch {
		var patch object
		json.NewDecoder(r.Body).Decode(&patch)
		if version := member(patch, "metadata")["resourceVersion"]; version != nil && version != member(s.objects[collection], "metadata")["resourceVersion"] {
			code = http.StatusConflict
		} else {
			maps.DeleteFunc(member(patch, "data"), func(_ string, value any) bool { return value == nil })
			s.set(collection, patch)
		}
	}
	body, _ := json.Marshal(s.objects[collection])
	return &http.Response{StatusCode: code, Body: io.NopCloser(bytes.NewReader(body))}
}

// gate lets a request pass to the server, unless before returns an error.
type gate struct {
	server *memoryServer
	before func() error
}

func (g gate) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := g.before(); err != nil {
		return nil, err
	}
	return g.server.serve(r), nil
}

func (s *memoryServer) pod(t *testing.T, before func() error) *operator {
	log := slog.New(slog.DiscardHandler)
	client, err := kube.New(kube.Config{Server: "https://127.0.0.1:1", Transport: gate{s, before}, Log: log})
	must(t, err)
	return &operator{Config{Namespace: "system", Name: "operator", Client: client, Log: log}, newMetrics()}
}

func (s *memoryServer) certifier(t *testing.T, before func() error) *certifier {
	c, err := newCertifier(s.pod(t, before))
	must(t, err)
	return c
}

func open() error { return nil }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// verify checks a pod's certificate as each API server would whose cache is at most lag behind.
func (s *memoryServer) verify(c *certifier, lag time.Duration) error {
	leaf, err := x509.ParseCertificate(c.served.Load().Certificate[0])
	for i := len(s.bundles) - 1; err == nil; i-- {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(s.bundles[i].pem)
		if _, err = leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "operator.system.svc"}); time.Since(s.bundles[i].since) >= lag {
			break
		}
	}
	return err
}

// Two pods check, fail, restart and interrupt each other between requests, through three renewals.
func TestRenewalHasNoMomentOfDistrust(t *testing.T) {
	for seed := range uint64(2) {
		synctest.Test(t, func(t *testing.T) {
			s, random := newMemoryServer(), rand.New(rand.NewPCG(seed, 0))
			pods, signers, calm := [2]*certifier{}, map[string]bool{}, true
			start := func(i int) {
				pods[i] = s.certifier(t, func() error {
					switch {
					case calm:
					case random.IntN(8) == 0:
						return errors.New("unreachable")
					case random.IntN(3) == 0:
						calm = true
						pods[1-i].check(t.Context())
						calm = false
					}
					return nil
				})
				_, err := pods[i].check(t.Context())
				must(t, err)
			}
			start(0)
			start(1)
			time.Sleep(trustDelay)
			for step := 0; len(signers) < 4; step++ {
				i := random.IntN(2)
				if calm = random.IntN(10) == 0; calm {
					start(i)
				}
				calm = false
				wait, err := pods[i].check(t.Context())
				for _, pod := range pods {
					if err := s.verify(pod, trustDelay-time.Second); err != nil || step > 500 {
						t.Fatalf("seed %d, step %d, after %d authorities: %v", seed, step, len(signers), err)
					}
					signers[string(pod.signer)] = true
				}
				if err == nil && wait == checkEvery {
					time.Sleep(renewBefore / 4)
				} else {
					time.Sleep(time.Duration(random.Int64N(int64(trustDelay / 2))))
				}
			}
		})
	}
}

func TestSlowPodCannotPublishAnOlderBundle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for late := range 3 { // the request before which the other pod acts
			s, requests := newMemoryServer(), 0
			quick := s.certifier(t, open)
			quick.check(t.Context())
			s.unregister()
			s.certifier(t, func() error {
				if requests++; requests == late+1 {
					s.set("secrets", object{})
					quick.check(t.Context())
				}
				return nil
			}).check(t.Context())
			if err := s.verify(quick, 0); err != nil {
				t.Errorf("with a change before request %d: %v", late, err)
			}
		}
	})
}

func TestPodsThatStartTogetherAgreeOnOneAuthority(t *testing.T) {
	s, requests := newMemoryServer(), 0
	quick := s.certifier(t, open)
	slow := s.certifier(t, func() error {
		if requests++; requests == 3 { // it has found the Secret empty
			quick.check(t.Context())
		}
		return nil
	})
	if _, err := slow.check(t.Context()); kube.Code(err) != http.StatusConflict {
		t.Fatalf("got %v, want a conflict", err)
	}
	slow.check(t.Context())
	must(t, errors.Join(s.verify(quick, 0), s.verify(slow, 0)))
}

func TestExpiredAuthorityIsReplacedAndDamagedOneIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemoryServer()
		c := s.certifier(t, open)
		c.check(t.Context())
		time.Sleep(2 * authorityLife)
		c.check(t.Context())
		must(t, s.verify(c, 0))
		delete(member(s.objects["secrets"], "data"), "ca.key")
		if _, err := c.check(t.Context()); err == nil || !strings.Contains(err.Error(), "ca.crt or its key is damaged in the Secret system/operator") {
			t.Errorf("got %v, want an error that names the Secret", err)
		}
		must(t, s.verify(c, 0))
	})
}

func TestOnePodLeadsAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemoryServer()
		var leader, cut atomic.Int32 // numbers of pods
		var stops [3]context.CancelFunc
		for _, number := range []int32{1, 2} {
			var ctx context.Context
			ctx, stops[number] = context.WithCancel(t.Context())
			go s.pod(t, func() error {
				if cut.Load() == number {
					return errors.New("unreachable")
				}
				return nil
			}).lead(ctx, func(ctx context.Context) {
				if other := leader.Swap(number); other != 0 {
					t.Errorf("pod %d leads beside pod %d", number, other)
				}
				<-ctx.Done()
				leader.Store(0)
			})
			time.Sleep(claimEvery / 2)
		}
		after := func(d time.Duration, want int32, event string) {
			time.Sleep(d)
			if synctest.Wait(); leader.Load() != want {
				t.Errorf("%v after %s, pod %d leads, want %d", d, event, leader.Load(), want)
			}
		}
		after(time.Minute, 1, "the start")
		cut.Store(1)
		after(leadTime, 0, "a cut")
		after(leaseTime-leadTime+2*claimEvery, 2, "that")
		cut.Store(0)
		after(time.Minute, 2, "the end of the cut")
		stops[2]()
		after(claimEvery, 1, "an orderly stop")
	})
}
