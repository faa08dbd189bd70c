//go:build integration

package consoletest

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
	"golang.org/x/oauth2"

	"github.com/holdfast-io/holdfast/server"
)

func TestBrowserLogsInWithOpenIDConnect(t *testing.T) {
	t.Parallel()
	key, mux := must(rsa.GenerateKey(rand.Reader, 2048)), http.NewServeMux()
	provider := httptest.NewServer(mux)
	defer provider.Close()
	documents := &oidctest.Server{PublicKeys: []oidctest.PublicKey{{PublicKey: key.Public(), KeyID: "k", Algorithm: oidc.RS256}}}
	documents.SetIssuer(provider.URL)
	mux.Handle("/", documents)
	mux.HandleFunc("/auth", func(w http.ResponseWriter, r *http.Request) { // the code is the challenge
		http.Redirect(w, r, r.FormValue("redirect_uri")+"?state="+r.FormValue("state")+"&code="+r.FormValue("code_challenge"), http.StatusFound)
	})
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		if oauth2.S256ChallengeFromVerifier(r.FormValue("code_verifier")) != r.FormValue("code") {
			t.Error("the verifier does not match the challenge")
		}
		claims := fmt.Sprintf(`{"iss":%q,"aud":"shop","sub":"olga","roles":["operate"],"exp":%d}`, provider.URL, time.Now().Add(time.Hour).Unix())
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]string{"access_token": "unused", "id_token": oidctest.SignIDToken(key, "k", oidc.RS256, claims)})
	})
	s := serve(t, func(c *server.Config) { c.Access.OIDCIssuer, c.Access.OIDCAudience = provider.URL, "shop" })
	s.open("/ui/callback?code=planted&state=").has("another browser")
	s.open("/ui/schedules").follow("Log in with OpenID Connect").has("report/hourly").has("Log out")
}
