package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/oauth2"

	"github.com/holdfast-io/holdfast/internal/base/textfile"
)

// client returns the console as a client of the provider, for the authorization code flow with PKCE.
func (i *Issuer) client(redirect string) (*oauth2.Config, error) {
	if !i.discover() {
		return nil, errIssuer
	}
	c := &oauth2.Config{ClientID: i.config.OIDCAudience, Endpoint: i.provider.Endpoint(), RedirectURL: redirect, Scopes: []string{"openid"}}
	var supported struct {
		Scopes []string `json:"scopes_supported"`
	}
	_ = i.provider.Claims(&supported) // the member is optional
	for _, scope := range []string{"profile", "email", "groups", "roles"} {
		if slices.Contains(supported.Scopes, scope) {
			c.Scopes = append(c.Scopes, scope)
		}
	}
	if i.config.OIDCClientSecretFile == "" {
		c.Endpoint.AuthStyle = oauth2.AuthStyleInParams
		return c, nil
	}
	secret, err := textfile.Read(i.config.OIDCClientSecretFile)
	c.ClientSecret = strings.TrimSpace(string(secret))
	return c, err
}

// LoginURL returns the page of the provider at which a browser logs in. With afresh, the provider asks for an account
// even if the browser has a session there.
func (i *Issuer) LoginURL(redirect, state, verifier string, afresh bool) (string, error) {
	c, err := i.client(redirect)
	if err != nil {
		return "", err
	}

	options := []oauth2.AuthCodeOption{oauth2.S256ChallengeOption(verifier)}
	if claims := i.claimsRequest(); claims != "" {
		options = append(options, oauth2.SetAuthURLParam("claims", claims))
	}
	if afresh {
		options = append(options, oauth2.SetAuthURLParam("prompt", "login"))
	}
	return c.AuthCodeURL(state, options...), nil
}

// claimsRequest returns the parameter that asks for the caller's name and role in the ID token, or "" if the provider
// does not offer that. The claims of a scope need only be at the UserInfo endpoint: OpenID Connect Core, sections 5.4 and 5.5.
func (i *Issuer) claimsRequest() string {
	var supported struct {
		Parameter bool     `json:"claims_parameter_supported"`
		Claims    []string `json:"claims_supported"`
	}
	_ = i.provider.Claims(&supported) // the members are optional

	needed := []string{i.config.roleClaim(), i.config.OIDCNameClaim}
	if i.config.OIDCNameClaim == "email" {
		needed = append(needed, "email_verified")
	}
	asked := map[string]any{}
	for _, name := range needed {
		if slices.Contains(supported.Claims, name) {
			asked[name] = nil
		}
	}
	if !supported.Parameter || len(asked) == 0 {
		return ""
	}
	text, _ := json.Marshal(map[string]any{"id_token": asked}) // it has only names and nulls
	return string(text)
}

// Exchange returns the ID token for the code with which a browser has returned. It is not verified yet.
func (i *Issuer) Exchange(ctx context.Context, redirect, code, verifier string) (string, error) {
	c, err := i.client(redirect)
	if err != nil {
		return "", err
	}
	tokens, err := c.Exchange(i.withClient(ctx), code, oauth2.VerifierOption(verifier))
	if answer, ok := errors.AsType[*oauth2.RetrieveError](err); ok && answer.Response.StatusCode < http.StatusInternalServerError {
		return "", fmt.Errorf("the provider has refused the login: %w", err)
	}
	if err != nil {
		return "", fmt.Errorf("the connection to the provider has failed: log in again: %.300s", err.Error())
	}
	if token, ok := tokens.Extra("id_token").(string); ok {
		return token, nil
	}
	return "", errors.New("the provider has sent no ID token")
}
