package web_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/web"
)

func TestOnlyEvidenceMakesARequestIndirect(t *testing.T) {
	for _, c := range []struct{ proto, host, header, evidence string }{
		{"HTTP/1.1", "127.0.0.1:7070", "Authorization", ""},
		{"HTTP/2.0", "LocalHost.", "X-Request-Id", ""},
		{"HTTP/1.1", "[::1]:7070", "Holdfast-Via", ""},
		{"HTTP/1.1", "127.0.0.2", "Accept", ""},
		{"HTTP/1.1", "shop.localhost:7070", "Accept", ""},
		{"HTTP/1.1", "host.docker.internal:7070", "Accept", ""},

		{"HTTP/1.0", "127.0.0.1:7070", "Accept", "HTTP/1.0"},
		{"HTTP/1.1", "shop.example", "Accept", `"shop.example"`},
		{"HTTP/1.1", "localhost.example", "Accept", `"localhost.example"`},
		{"HTTP/1.1", "192.0.2.1:7070", "Accept", "192.0.2.1"},
		{"HTTP/1.1", "", "Accept", `host ""`},
		{"HTTP/1.1", "localhost", "Via", "Via"},
		{"HTTP/1.1", "localhost", "Forwarded", "Forwarded"},
		{"HTTP/1.1", "localhost", "X-Real-IP", "X-Real-Ip"},
		{"HTTP/2.0", "localhost", "X-Forwarded-For", "X-Forwarded-For"},
		{"HTTP/1.1", "localhost", "X-Forwarded-Prefix", "X-Forwarded-Prefix"},
	} {
		r := &http.Request{Proto: c.proto, Host: c.host, Header: http.Header{}}
		r.Header.Set(c.header, "")

		err := web.CheckDirect(r)

		if (err == nil) != (c.evidence == "") || (err != nil && !strings.Contains(err.Error(), c.evidence)) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
