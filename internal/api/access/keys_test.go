package access

import (
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"log/slog"
	"math/big"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// keyServer is the provider of a keySet, in memory.
type keyServer struct {
	header  http.Header
	public  atomic.Value // ed25519.PublicKey
	hangs   atomic.Bool
	fetches atomic.Int64
}

func (s *keyServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.fetches.Add(1); s.hangs.Load() {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	err := json.NewEncoder(w).Encode(map[string][]any{"keys": {map[string]string{"kty": "future"}, jose.JSONWebKey{Key: s.public.Load()}}})
	response := w.Result()
	response.Header = s.header
	return response, err
}

// rotate replaces the key, and returns a token of the new one.
func (s *keyServer) rotate() string {
	public, private, _ := ed25519.GenerateKey(nil) // these fail only for invalid arguments
	signer, _ := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	signed, _ := signer.Sign([]byte("{}"))
	token, _ := signed.CompactSerialize()
	s.public.Store(public)
	return token
}

func (s *keyServer) accepts(t *testing.T) func(token string) bool {
	keys := &keySet{url: "https://provider.example/keys", client: &http.Client{Transport: s, Timeout: issuerTimeout}, logger: slog.New(slog.DiscardHandler)}
	return func(token string) bool {
		_, err := keys.VerifySignature(t.Context(), token)
		return err == nil
	}
}

func TestWithdrawnKeyExpires(t *testing.T) {
	for _, c := range []struct {
		control, age string
		want         time.Duration
	}{
		{"max-age=2", "", 2 * time.Second},
		{`public, Max-Age="600", must-revalidate`, "100", 500 * time.Second},
		{"max-age=600", "700", time.Second},
		{"max-age=86400, private", "", time.Hour},
		{"max-age=99999999999999999999", "", time.Hour},
		{"no-cache", "", time.Minute},
		{"max-age=-1", "", time.Minute},
		{"", "", time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			provider := &keyServer{header: http.Header{"Cache-Control": {c.control}, "Age": {c.age}}}
			old, accepts := provider.rotate(), provider.accepts(t)
			accepts(old)
			next := provider.rotate()
			time.Sleep(c.want - 1)
			if !accepts(old) || provider.fetches.Load() != 1 {
				t.Errorf("%q: got %d fetches before %v, want 1 and a valid key", c.control, provider.fetches.Load(), c.want)
			}
			time.Sleep(time.Nanosecond)
			if accepts(old) || !accepts(next) {
				t.Errorf("%q: after %v, want only the new key", c.control, c.want)
			}
		})
	}
}

func TestExpiredKeysServeWhileTheProviderHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		provider := new(keyServer)
		old, accepts := provider.rotate(), provider.accepts(t)
		accepts(old)
		provider.hangs.Store(true)
		time.Sleep(keysAgeDefault)
		for second := range 200 {
			began := time.Now()
			if !accepts(old) || time.Since(began) > renewalWait || second > 10 && time.Since(began) > 0 {
				t.Fatalf("request %d was refused, or has waited for %v", second, time.Since(began))
			}
			time.Sleep(time.Second)
		}
		provider.rotate()
		provider.hangs.Store(false)
		for range (issuerTimeout + renewEvery) / time.Second {
			accepts(old)
			time.Sleep(time.Second)
		}
		if accepts(old) {
			t.Error("the withdrawn key is valid after the provider has returned")
		}
	})
}

func TestLargeRSAKeysAreRead(t *testing.T) {
	for _, bits := range []int{4096, 8192, 16384} {
		public := &rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), bits-1, 1), E: 65537}
		document, _ := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public, KeyID: "a"}, {Key: public, Use: "enc"}}})
		if keys, err := parseKeys(document); len(keys) != 1 || keys[0].KeyID != "a" || !public.Equal(keys[0].Key) {
			t.Errorf("%d bits: got %d keys and error %v, want the signing key", bits, len(keys), err)
		}
	}
}
