package access

import (
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestProviderWithoutKeysIsUnavailable(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/keys" {
			w.WriteHeader(http.StatusBadGateway)
		}
		fmt.Fprintf(w, `{"issuer":"http://%s","jwks_uri":"http://%[1]s/keys"}`, r.Host)
	}))
	defer provider.Close()
	encode := base64.RawURLEncoding.EncodeToString
	token := encode([]byte(`{"alg":"RS256"}`)) + "." + encode(fmt.Appendf(nil, `{"iss":%q,"aud":"a","exp":%d}`, provider.URL, time.Now().Unix()+3600)) + ".AAAA"
	if _, err := newIssuer(Config{OIDCIssuer: provider.URL, OIDCAudience: "a"}, slog.New(slog.DiscardHandler)).identify(t.Context(), token); err != errIssuer {
		t.Errorf("got %v, want %v", err, errIssuer)
	}
}

func TestAuditKeepsTheActionOfALongPath(t *testing.T) {
	if got := short("/v1/workflows/order/" + strings.Repeat("%C3%A4", 500) + "/terminate"); !strings.HasSuffix(got, "/terminate") || len(got) > textMax+3 {
		t.Errorf("got %s", got)
	}
}
