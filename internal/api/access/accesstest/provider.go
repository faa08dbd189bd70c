package accesstest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Audience is the client id that a Provider knows.
const Audience = "holdfast"

// Claims are the members of a JSON object.
type Claims = map[string]any

// Provider is an OpenID Connect provider that logs each browser in as the operator ada.
type Provider struct {
	URL   string
	Extra Claims // of the ID tokens for browsers
	key   atomic.Pointer[ed25519.PrivateKey]
	codes sync.Map // the parameters of the authorization, by unused code
}

func encode(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

func reply(w http.ResponseWriter, c Claims) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(c)
}

// NewProvider starts a Provider.
func NewProvider(t testing.TB) *Provider {
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	p := &Provider{URL: server.URL}
	p.Rotate()
	mux.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		reply(w, Claims{"issuer": p.URL, "jwks_uri": p.URL + "/keys", "authorization_endpoint": p.URL + "/authorize",
			"token_endpoint": p.URL + "/token", "id_token_signing_alg_values_supported": []string{"EdDSA"}})
	})
	mux.HandleFunc("/keys", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "max-age=1")
		reply(w, Claims{"keys": []Claims{{"kty": "OKP", "crv": "Ed25519", "x": encode((*p.key.Load())[ed25519.SeedSize:])}}})
	})
	mux.HandleFunc("/authorize", p.authorize)
	mux.HandleFunc("/token", p.exchange)
	return p
}

// Rotate replaces the signing key, and withdraws the earlier one. Clients may keep a key for a second.
func (p *Provider) Rotate() {
	_, key, _ := ed25519.GenerateKey(nil) // never fails
	p.key.Store(&key)
}

// Sign returns a valid token of ada, but for the changes.
func (p *Provider) Sign(changes Claims) string {
	claims := Claims{"iss": p.URL, "aud": Audience, "sub": "ada", "exp": time.Now().Add(time.Hour).Unix(), "roles": []string{"operate"}}
	maps.Copy(claims, changes)
	signed := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(must(json.Marshal(claims)))
	return signed + "." + encode(ed25519.Sign(*p.key.Load(), []byte(signed)))
}

func (p *Provider) authorize(w http.ResponseWriter, r *http.Request) {
	asked, code := r.URL.Query(), rand.Text()
	p.codes.Store(code, asked)
	http.Redirect(w, r, asked.Get("redirect_uri")+"?"+url.Values{"code": {code}, "state": asked["state"]}.Encode(), http.StatusFound)
}

func (p *Provider) exchange(w http.ResponseWriter, r *http.Request) {
	stored, _ := p.codes.LoadAndDelete(r.FormValue("code"))
	asked, _ := stored.(url.Values)
	challenge := sha256.Sum256([]byte(r.FormValue("code_verifier")))
	if asked.Get("code_challenge") != encode(challenge[:]) || asked.Get("redirect_uri") != r.FormValue("redirect_uri") {
		http.Error(w, "invalid_grant", http.StatusBadRequest)
		return
	}
	claims := Claims{"aud": asked.Get("client_id"), "nonce": asked.Get("nonce")}
	maps.Copy(claims, p.Extra)
	reply(w, Claims{"access_token": "unused", "id_token": p.Sign(claims)})
}
