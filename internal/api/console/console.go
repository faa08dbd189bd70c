// Package console serves the web console below /ui/.
//
// A screen loads its data from the HTTP interface and renders it with the template of its name.
// An action is a question and the requests that follow the user's confirmation.
//
// Invariants:
//
//  1. The console reads and acts only through Config.API, with the user's credentials. So it
//     shows no more than the user may see, and its actions are audited like all others.
//  2. GET changes nothing.
//  3. A confirmation has one effect, however often it is submitted.
//  4. Every page works without script, and has no inline script or style.
//  5. A page says that all is well, or offers an action, only if the answers show that it holds. A status
//     does not hide what qualifies it: a waiting cancellation, an erasure, a hold, or earlier passes.
//  6. Each address, redirect and cookie has the prefix of the browser's path. No cookie exceeds 4,096 bytes.
//  7. A page is live or says that it is not, and an update keeps what the user is doing in it.
//  8. No result of an action stays in the server's memory, or at an address.
//  9. A refused form keeps what was typed, and has the reason in it.
package console

import (
	"embed"
	"html/template"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
)

//go:embed static templates
var files embed.FS

// root is the path of the first screen.
const root = "/ui/"

// Config configures a Console. API is required.
type Config struct {
	API      http.Handler     // the HTTP interface, including its access control
	Issuer   *access.Issuer   // for logins by OpenID Connect; may be nil
	ReadOnly bool             // there are no actions
	Stopping <-chan struct{}  // closed at shutdown, which ends the streams of live pages
	Now      func() time.Time // default time.Now
}

// Console is the handler of the paths for which [Serves] is true. It is safe for concurrent use.
type Console struct {
	config        Config
	templates     func() map[string]*template.Template // by screen; parsed for the first visitor
	streams       chan struct{}                        // has an element for each live page
	origins       http.CrossOriginProtection
	confirmations confirmations
	rates         rates
}

var _ http.Handler = (*Console)(nil)

// New returns a Console.
func New(config Config) *Console {
	if config.Now == nil {
		config.Now = time.Now
	}
	c := &Console{config: config, streams: make(chan struct{}, streamsMax)}
	c.templates = sync.OnceValue(c.parseTemplates)
	return c
}

// Serves reports whether a path belongs to the console.
func Serves(path string) bool { return path == "/" || path == "/ui" || strings.HasPrefix(path, root) }

// ServeHTTP implements http.Handler.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("Content-Security-Policy", "default-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "same-origin")
	header.Set("Cache-Control", "no-store")
	v := &visit{Console: c, w: w, r: r, api: newAPI(c.config.API, r)}
	var err error
	if v.prefix, err = prefixOf(r); err == nil {
		err = v.serve()
	}
	if err != nil && !v.refuseRequest(err) {
		v.fail(err)
	}
}

// visit is one request of a browser.
type visit struct {
	*Console
	w      http.ResponseWriter
	r      *http.Request
	api    *api
	prefix string // of the paths in the browser, if the server is mounted or proxied below one

	outcome *outcome // that the page of this request shows
}

func (v *visit) serve() error {
	path, inside := strings.CutPrefix(v.r.URL.Path, root)
	switch {
	case v.r.Method == http.MethodPost:
		return v.submit(path)
	case v.r.Method != http.MethodGet && v.r.Method != http.MethodHead:
		v.w.Header().Set("Allow", "GET, HEAD, POST")
		return refuse(http.StatusMethodNotAllowed, "the console takes GET and POST, not %s", v.r.Method)
	case !inside, path == "ask", path == "do", path == "login", path == "logout": // the address of a form's answer, opened again
		return v.redirect(root)
	case strings.HasPrefix(path, "static/"):
		http.ServeFileFS(v.w, v.r, files, path)
		return nil
	case path == "sign-on" && v.config.Issuer != nil:
		return v.signOn()
	case path == "callback" && v.config.Issuer != nil:
		return v.callback()
	case path == "events":
		return v.stream()
	}
	return v.show()
}

// submit serves a form.
func (v *visit) submit(path string) error {
	if v.origins.Check(v.r) != nil {
		return refuse(http.StatusForbidden, "web pages of other origins may not submit forms to the console")
	}
	if err := v.r.ParseForm(); err != nil { // reads at most 10 MB
		return refuse(http.StatusBadRequest, "read the form: %v", err)
	}
	switch path {
	case "login":
		return v.login(strings.TrimSpace(v.r.PostForm.Get("token")), v.r.Form.Get("back"))
	case "logout":
		return v.logout()
	case "ask":
		return v.ask()
	case "do":
		return v.do()
	}
	return refuse(http.StatusNotFound, "the console has no form at %s", v.r.URL.Path)
}

// redirect sends the browser to a page of the console.
func (v *visit) redirect(address string) error {
	v.w.Header().Set("Location", v.prefix+within(address))
	v.w.WriteHeader(http.StatusSeeOther)
	return nil
}
