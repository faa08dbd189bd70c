package console

import (
	"net/http"
	"strings"
)

// tokenCookie has the user's bearer token until the browser is closed. The console stores no
// logins, so that all nodes accept it, and a removed token ends the login at once.
const tokenCookie = "holdfast-token"

// authorizationOf returns the header Authorization for the requests on behalf of a browser.
func authorizationOf(r *http.Request) string {
	if cookie, err := r.Cookie(tokenCookie); err == nil {
		return "Bearer " + cookie.Value
	}
	return r.Header.Get("Authorization")
}

// login stores a token that may use the console.
func (v *visit) login() error {
	token, back := strings.TrimSpace(v.r.PostForm.Get("token")), v.r.Form.Get("back")
	v.api.authorization = "Bearer " + token
	if err := v.api.get(v1("overview"), new(struct{})); err != nil {
		return v.askLogin(back, problemOf(err))
	}
	v.setToken(token, 0)
	return v.redirect(back)
}

func (v *visit) logout() error {
	v.setToken("", -1)
	return v.redirect(root)
}

func (v *visit) setToken(token string, maxAge int) {
	http.SetCookie(v.w, &http.Cookie{
		Name: tokenCookie, Value: token, Path: v.prefix + root, MaxAge: maxAge,
		HttpOnly: true, Secure: v.secure(), SameSite: http.SameSiteLaxMode,
	})
}

// secure reports whether the browser uses TLS, maybe to a proxy.
func (v *visit) secure() bool {
	return v.r.TLS != nil || v.r.Header.Get("X-Forwarded-Proto") == "https"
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
