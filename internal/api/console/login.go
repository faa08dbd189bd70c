package console

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"net/url"
	"strings"
)

const signOnSeconds = 600

// authorizationOf returns the header Authorization for the requests on behalf of a browser.
func authorizationOf(r *http.Request) string {
	if token := tokenOf(r); token != "" {
		return "Bearer " + token
	}
	return r.Header.Get("Authorization")
}

// login stores a token that may use the console.
func (v *visit) login(token, back string) error {
	v.api.authorization = "Bearer " + token
	if len(token) > tokenBytesMax {
		const tooLong = "the token has %d bytes, a login at most %d: let the provider send fewer groups or claims"
		return v.refuseLogin(back, http.StatusBadRequest, tooLong, len(token), tokenBytesMax)
	}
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

// secure reports whether the browser uses TLS, maybe to a proxy.
func (v *visit) secure() bool {
	outer, _, _ := strings.Cut(v.r.Header.Get("X-Forwarded-Proto"), ",") // each proxy may add its own
	return v.r.TLS != nil || outer == "https"
}

// askLogin shows the form for a token, and the reason why the last one was refused.
func (v *visit) askLogin(back string, reason *problem) error {
	return v.renderLogin(back, reason, v.api.authorization != "")
}

// refuseLogin shows the form again, with the reason why a login has failed.
func (v *visit) refuseLogin(back string, status int, format string, arguments ...any) error {
	return v.renderLogin(back, problemOf(refuse(status, format, arguments...)), true)
}

func (v *visit) renderLogin(back string, reason *problem, hasTried bool) error {
	p := v.newPage("login", "Log in")
	p.Address, p.Outcome = within(back), nil
	if hasTried {
		p.Data = reason
	}
	v.w.Header().Set("WWW-Authenticate", `Bearer realm="holdfast"`)
	return v.render(reason.Status, p)
}

// signOn sends the browser to the OpenID Connect provider.
func (v *visit) signOn() error {
	state, verifier := rand.Text(), rand.Text()+rand.Text()
	address, err := v.config.Issuer.LoginURL(v.server()+root+"callback", state, verifier, v.r.URL.Query().Has("afresh"))
	if err != nil {
		return v.refuseLogin(v.r.FormValue("back"), http.StatusBadGateway, "%v", err)
	}
	asked := url.Values{"state": {state}, "verifier": {verifier}, "back": {v.r.FormValue("back")}}
	if len(asked.Encode()) > cookieBytesMax { // the browser would drop the cookie; the login ends at the first page
		asked.Del("back")
	}
	v.setCookie(signOnCookie(v.r), asked.Encode(), signOnSeconds)
	http.Redirect(v.w, v.r, address, http.StatusSeeOther)
	return nil
}

// callback logs in a browser that returns from the provider.
func (v *visit) callback() error {
	answer := v.r.URL.Query()
	var asked url.Values
	if cookie, err := v.r.Cookie(signOnCookie(v.r)); err == nil {
		asked, _ = url.ParseQuery(cookie.Value) // an invalid one has no state
	}
	back := asked.Get("back")
	switch {
	case !asked.Has("state") || asked.Get("state") != answer.Get("state"):
		return v.refuseLogin(back, http.StatusBadRequest, "this login has expired, or began in another browser: log in again")
	case answer.Has("error"):
		return v.refuseLogin(back, http.StatusForbidden, "the provider has refused the login: %s", cmp.Or(answer.Get("error_description"), answer.Get("error")))
	}
	v.setCookie(signOnCookie(v.r), "", -1)
	token, err := v.config.Issuer.Exchange(v.r.Context(), v.server()+root+"callback", answer.Get("code"), asked.Get("verifier"))
	if err != nil {
		return v.refuseLogin(back, http.StatusBadGateway, "%v", err)
	}
	return v.login(token, back)
}
