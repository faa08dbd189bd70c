package console

import (
	"cmp"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// This file keeps the user's bearer token in cookies until the browser is closed. The console stores no logins, so that
// all nodes accept the token, and a removed one ends the login at once.

const (
	// cookieBytesMax limits a value. Browsers keep 4,096 bytes with name and attributes: RFC 6265, section 6.1.
	cookieBytesMax = 3750
	// tokenCookiesMax keeps the head of a request well below the server's limit of 64 KiB.
	tokenCookiesMax = 12
	// tokenBytesMax limits a token, and those of all consoles of a host together.
	tokenBytesMax = tokenCookiesMax * cookieBytesMax
)

// anyTokenCookie matches the names of the parts of a token, of any console.
var anyTokenCookie = regexp.MustCompile(`^holdfast-(\w+-)?token(-\d+)?$`)

// cookieName returns a name with the port of the browser's address. A browser sends the cookies of a host to all its
// ports, so consoles on several of them would otherwise overwrite each other's.
func cookieName(r *http.Request, purpose string) string {
	port := (&url.URL{Host: r.Host}).Port()
	return "holdfast-" + cmp.Or(port, "default") + "-" + purpose
}

// signOnCookie names the cookie that ties the answer of an OpenID Connect provider to the browser that has asked for it.
func signOnCookie(r *http.Request) string { return cookieName(r, "sign-on") }

// tokenCookie names the cookie with the beginning of the token.
func tokenCookie(r *http.Request) string { return cookieName(r, "token") }

// partName names the cookie with a part of a token. A long token continues in NAME-1 and so on.
func partName(name string, part int) string {
	if part == 0 {
		return name
	}
	return name + "-" + strconv.Itoa(part)
}

// tokenOf returns the token in a browser's cookies, or "".
func tokenOf(r *http.Request) string {
	name := tokenCookie(r)
	var token strings.Builder
	for part := range tokenCookiesMax {
		cookie, err := r.Cookie(partName(name, part))
		if err != nil {
			break
		}
		token.WriteString(cookie.Value)
	}
	return token.String()
}

// storeToken sets the cookies of a token, and removes those of an earlier one.
func (v *visit) storeToken(token string) {
	v.makeRoom(len(token))

	name := tokenCookie(v.r)
	for part := range tokenCookiesMax {
		length := min(len(token), cookieBytesMax)
		if length > 0 {
			v.setCookie(partName(name, part), token[:length], 0)
		} else if len(v.r.CookiesNamed(partName(name, part))) > 0 {
			v.setCookie(partName(name, part), "", -1)
		}
		token = token[length:]
	}
}

// makeRoom ends the logins of the host's other consoles if their tokens leave no room for a new one. Each request
// carries them all, and after too long a head no console could even be asked to log out.
func (v *visit) makeRoom(bytes int) {
	var others []string
	for _, cookie := range v.r.Cookies() {
		isReplaced := strings.HasPrefix(cookie.Name, tokenCookie(v.r))
		if anyTokenCookie.MatchString(cookie.Name) && !isReplaced {
			others = append(others, cookie.Name)
			bytes += len(cookie.Value)
		}
	}
	if bytes <= tokenBytesMax {
		return
	}

	for _, name := range others {
		v.setCookie(name, "", -1)
	}
}

func (v *visit) setCookie(name, value string, maxAge int) {
	http.SetCookie(v.w, &http.Cookie{
		Name: name, Value: value, Path: v.prefix + root, MaxAge: maxAge,
		HttpOnly: true, Secure: v.secure(), SameSite: http.SameSiteLaxMode,
	})
}
