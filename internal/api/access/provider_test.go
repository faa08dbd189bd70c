package access_test

import (
	"context"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
)

func TestWithdrawnKeyEndsARequestInProgress(t *testing.T) {
	t.Parallel()
	provider := accesstest.NewProvider(t)
	p := newPort(t, access.Config{OIDCIssuer: provider.URL, OIDCAudience: accesstest.Audience}, access.Need{})
	old := provider.Sign(nil)
	p.want(request("GET /", old), "200")
	provider.Rotate()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	p.handler.ServeHTTP(httptest.NewRecorder(), request("GET /stream", old).WithContext(ctx))
	if ctx.Err() != nil {
		t.Error("the stream has outlived its key")
	}
	p.want(request("GET /", old), "401 invalid token: failed to verify signature: the provider has no such key")
	p.want(request("GET /", provider.Sign(nil)), "200")
}

func TestClaimsAsProvidersWriteThem(t *testing.T) {
	type claims = accesstest.Claims
	provider := accesstest.NewProvider(t)
	config := access.Config{OIDCIssuer: provider.URL, OIDCAudience: accesstest.Audience, OIDCNameClaim: "email", OIDCRoleClaim: "resource_access.my.app.roles"}
	p := newPort(t, config, access.Need{})
	const unverified = "401 invalid token: the claim email is not verified"
	for _, c := range []struct {
		claims claims
		want   string
	}{
		{claims{"email_verified": "true"}, "200 oidc:a@b.example {operate"},
		{claims{"xms_edov": true}, "200"},
		{claims{}, unverified},
		{claims{"email_verified": "false"}, unverified},
		{claims{"email_verified": []any{}}, unverified},
		{claims{"xms_edov": false}, unverified},
		{claims{"email_verified": false, "xms_edov": true}, unverified},
	} {
		c.claims["email"], c.claims["resource_access"] = "a@b.example", claims{"my": claims{"roles": "call"}, "my.app": claims{"roles": []string{"operate"}}}
		p.want(request("GET /", provider.Sign(c.claims)), c.want)
	}
	config.OIDCNameClaim, config.OIDCRoleClaim = "", "groups"
	tooMany := claims{"_claim_names": claims{"groups": "src1"}, "_claim_sources": claims{"src1": claims{"endpoint": provider.URL + "/groups"}}}
	newPort(t, config, access.Need{}).want(request("GET /", provider.Sign(tooMany)), "403 the token has only a reference in place of the claim groups")
}
