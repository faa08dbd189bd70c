//go:build integration

package postgres

import (
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/authority"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func writeRoot(t *testing.T, certificate []byte) string {
	name := filepath.Join(t.TempDir(), "root.crt")
	must(t, os.WriteFile(name, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), 0o600))
	return name
}

func TestNamedRootCertificateIsCheckedWithoutAMode(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	other, err := authority.New()
	must(t, err)
	identity := livetest.NewTLSServer(t, http.NotFoundHandler(), "db.example", x509.NewCertPool()).TLS.Certificates[0]
	right, wrong := writeRoot(t, identity.Certificate[0]), writeRoot(t, other.Certificate)
	db := database.ForTest(t)
	wantRefusal(t, Config{URL: db.URL() + "?sslrootcert=" + right}, "server refused TLS")
	must(t, db.UseTLS(t.Context(), identity))
	services := filepath.Join(t.TempDir(), "services")
	must(t, os.WriteFile(services, []byte("[wrong]\nsslrootcert="+wrong+"\n"), 0o600))

	for _, query := range []string{"sslrootcert=" + wrong, "sslmode=prefer&sslrootcert=" + wrong, "service=wrong&servicefile=" + services} {
		wantRefusal(t, Config{URL: db.URL() + "?" + query}, "unknown authority")
	}
	beat(t, join(t, db.URL()).cluster)

	t.Setenv("PGSSLROOTCERT", wrong)
	wantRefusal(t, Config{URL: db.URL()}, "unknown authority")
	for _, query := range []string{"sslrootcert=" + right, "sslmode=disable"} {
		beat(t, join(t, db.URL()+"?"+query).cluster)
	}
}
