package login

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

var withToken = Login{Token: Flags{token: "secret\n"}.readToken}

func TestTokenLeavesTheMachineWithTLSUnlessTheAddressSaysOtherwise(t *testing.T) {
	const want = "localhost:1,[::1]:1/a,https://a:1,https://127.0.0.1.example,http://b:1"
	if got := withToken.Addresses("localhost:1,[::1]:1/a, a:1,127.0.0.1.example,http://b:1"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTokenDoesNotFollowARedirect(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/moved", http.RedirectHandler("/", http.StatusTemporaryRedirect))
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Header.Get("Authorization")) })
	server := httptest.NewServer(mux)
	defer server.Close()
	for path, want := range map[string]string{"/": "Bearer secret", "/moved": ""} {
		response, err := withToken.Client().Get(server.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := io.ReadAll(response.Body); string(got) != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}
