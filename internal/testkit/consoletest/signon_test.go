//go:build integration

package consoletest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// SignOn is a Shop whose users log in at an OpenID Connect provider, which the script starts. The provider is another
// site than the console, so the browser's rules for cookies apply as in production.
func (scenes) SignOn(t *testing.T) scene { return signOnScene(t, "") }

// SignOnWithSecret is SignOn for a provider that wants a client secret.
func (scenes) SignOnWithSecret(t *testing.T) scene { return signOnScene(t, "a secret with + and %2F:") }

func signOnScene(t *testing.T, secret string) scene {
	issuer := fmt.Sprint("http://localhost:", livetest.FreePort(t))
	s := serve(t, func(c *server.Config) {
		c.Access.OIDCIssuer, c.Access.OIDCAudience = issuer, "holdfast"
		c.Access.OIDCNameClaim, c.Access.OIDCRoleClaim = "email", "groups"
		c.Access.OIDCGrants = []string{"admins=operate", "cashiers=call"}
		if secret != "" {
			c.Access.OIDCClientSecretFile = filepath.Join(t.TempDir(), "secret")
			must(0, os.WriteFile(c.Access.OIDCClientSecretFile, []byte(secret+"\n"), 0o600))
		}
	})
	return scene{"server": s.url, "issuer": issuer, "secret": secret, "audit": s.audit}
}
