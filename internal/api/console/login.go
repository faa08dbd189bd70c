package console

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// tokenCookie has the user's bearer token until the browser is closed. The console stores no
// logins, so that all nodes accept it, and a removed token ends the login at once.
// A long token continues in holdfast-token-1 and so on.
const tokenCookie = "holdfast-token"

const (
	// signOnCookie ties the answer of an OpenID Connect provider to the browser that has asked for it.
	signOnCookie  = "holdfast-sign-on"
	signOnSeconds = 600
	// cookieBytesMax limits a value. Browsers keep 4,096 bytes with name and attributes: RFC 6265, section 6.1.
	cookieBytesMax = 3750
	// tokenCookiesMax keeps the head of a request well below the server's limit of 64 KiB.
	tokenCookiesMax = 12
)

func tokenCookieName(part int) string {
	if part == 0 {
		return tokenCookie
	}
	return tokenCookie + "-" + strconv.Itoa(part)
}

// authorizationOf returns the header Authorization for the requests on behalf of a browser.
func authorizationOf(r *http.Request) string {
	var token strings.Builder
	for part := range tokenCookiesMax {
		cookie, err := r.Cookie(tokenCookieName(part))
		if err != nil {
			break
		}
		token.WriteString(cookie.Value)
	}
	if token.Len() > 0 {
		return "Bearer " + token.String()
	}
	return r.Header.Get("Authorization")
}

// login stores a token that may use the console.
func (v *visit) login(token, back string) error {
	if limit := tokenCookiesMax * cookieBytesMax; len(token) > limit {
		return refuse(http.StatusBadRequest, "the token has %d bytes, a login at most %d: let the provider send fewer groups or claims", len(token), limit)
	}
	v.api.authorization = "Bearer " + token
	if err := v.api.get(v1("overview"), new(struct{})); err != nil {
		return v.askLogin(back, problemOf(err))
	}
	v.storeToken(token)
	return v.redirect(back)
}

func (v *visit) logout() error {
	v.storeToken("")
	return v.redirect(root)
}

// storeToken sets the cookies of a token, and removes the further ones of an earlier token.
func (v *visit) storeToken(token string) {
	for part := range tokenCookiesMax {
		name, length := tokenCookieName(part), min(len(token), cookieBytesMax)
		if length > 0 {
			v.setCookie(name, token[:length], 0)
		} else if len(v.r.CookiesNamed(name)) > 0 {
			v.setCookie(name, "", -1)
		}
		token = token[length:]
	}
}

func (v *visit) setCookie(name, value string, maxAge int) {
	http.SetCookie(v.w, &http.Cookie{
		Name: name, Value: value, Path: v.prefix + root, MaxAge: maxAge,
		HttpOnly: true, Secure: v.secure(), SameSite: http.SameSiteLaxMode,
	})
}

// secure reports whether the browser uses TLS, maybe to a proxy.
func (v *visit) secure() bool {
	outer, _, _ := strings.Cut(v.r.Header.Get("X-Forwarded-Proto"), ",") // each proxy may add its own
	return v.r.TLS != nil || outer == "https"
}

// askLogin shows the form for a token, and the reason why the last one was refused.
func (v *visit) askLogin(back string, reason *problem) error {
	p := v.newPage("login", "Log in")
	p.Address = within(back)
	if v.api.authorization != "" {
		p.Data = reason
	}
	v.w.Header().Set("WWW-Authenticate", `Bearer realm="holdfast"`)
	return v.render(reason.Status, p)
}

// signOn sends the browser to the OpenID Connect provider.
func (v *visit) signOn() error {
	state, verifier := rand.Text(), rand.Text()+rand.Text()
	address, err := v.config.Issuer.LoginURL(v.server()+root+"callback", state, verifier)
	if err != nil {
		return refuse(http.StatusBadGateway, "%v", err)
	}
	asked := url.Values{"state": {state}, "verifier": {verifier}, "back": {v.r.FormValue("back")}}
	if len(asked.Encode()) > cookieBytesMax { // the browser would drop the cookie; the login ends at the first page
		asked.Del("back")
	}
	v.setCookie(signOnCookie, asked.Encode(), signOnSeconds)
	http.Redirect(v.w, v.r, address, http.StatusSeeOther)
	return nil
}

// callback logs in a browser that returns from the provider.
func (v *visit) callback() error {
	answer := v.r.URL.Query()
	var asked url.Values
	if cookie, err := v.r.Cookie(signOnCookie); err == nil {
		asked, _ = url.ParseQuery(cookie.Value) // an invalid one has no state
	}
	switch {
	case !asked.Has("state") || asked.Get("state") != answer.Get("state"):
		return refuse(http.StatusBadRequest, "this login has expired, or began in another browser: log in again")
	case answer.Has("error"):
		return refuse(http.StatusForbidden, "the provider has refused the login: %s", cmp.Or(answer.Get("error_description"), answer.Get("error")))
	}
	v.setCookie(signOnCookie, "", -1)
	token, err := v.config.Issuer.Exchange(v.r.Context(), v.server()+root+"callback", answer.Get("code"), asked.Get("verifier"))
	if err != nil {
		return refuse(http.StatusBadGateway, "%v", err)
	}
	return v.login(token, asked.Get("back"))
}
