//go:build integration && unix

package server

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a deployment that follows a recipe refuses strangers. Method: the tests take the flags of the server, and the
// configuration of nginx, from the recipes themselves. Package guest runs them under systemd and a kubelet.

var (
	nginxBlock   = regexp.MustCompile("(?s)```nginx\n([^`]*proxy_pass [^`]*)```")
	commandFlags = regexp.MustCompile(`(?m)^go run \. serve(.*)`)
	serviceFlags = regexp.MustCompile(`(?m)(?:^ExecStart=\S+ serve|HOLDFAST_FLAGS="|^docker run .* serve)([^"\n]*)`)
)

// readRecipe returns a file of the repository, with its continued lines joined.
func readRecipe(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "\\\n", "")
}

// serveWithFlags starts a server on loopback with the access and the names of a recipe, and with the files of a site.
func serveWithFlags(t *testing.T, site *accesstest.Site, flags string) *runningServer {
	t.Helper()
	line, set, err := serveFlags("shop", nil)
	if err == nil {
		err = set.Parse(strings.Fields(flags))
	}
	if err != nil {
		t.Fatalf("%s: %v", flags, err)
	}

	config := memoryConfig(t)
	config.Hosts = line.Config.Hosts
	config.Access = line.Config.Access
	if config.Access.Tokens != "" {
		config.Access.Tokens = site.Tokens
	}
	if config.Access.TLSCert != "" {
		config.Access.TLSCert, config.Access.TLSKey = site.TLSCert, site.TLSKey
	}
	s := startServer(t, config).waitReady()
	t.Cleanup(func() { endAll(t, s) })
	return s
}

// wantOnlyTheToken checks that strangers are refused and change nothing, and that a token's holder is served.
func wantOnlyTheToken(t *testing.T, client *http.Client, url, token string, headers ...string) {
	t.Helper()
	ask := func(route string, more ...string) string {
		return responseTo(t, client, strings.Replace(route, " ", " "+url, 1), "1", append(more, headers...)...)
	}
	bearer := "Authorization: Bearer " + token

	wantResponse(t, "the first change", ask("POST /v1/entities/tally/a/add", bearer), http.StatusOK, "200 1")
	for _, route := range []string{"GET /v1/whoami", "GET /v1/entities/tally/a", "POST /v1/entities/tally/a/add", "DELETE /v1/entities/tally/a"} {
		wantResponse(t, route+" of a stranger", ask(route), http.StatusUnauthorized)
	}
	wantResponse(t, "the console", ask("GET /ui/entities/tally/a"), http.StatusUnauthorized, "Log in")
	wantResponse(t, "the second change", ask("POST /v1/entities/tally/a/add", bearer), http.StatusOK, "200 2")
}

func TestRecipesForSystemdAndDockerRefuseStrangers(t *testing.T) {
	t.Parallel()
	site := accesstest.NewSite(t)
	token := site.Token("ada", access.Operate)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: site.ClientTLS()}}

	for name, count := range map[string]int{"deploy/debian/default": 1, "docs/guide/manual/deploying.md": 2, "docs/guide/tutorial/4-deploy.md": 2} {
		t.Run(name, func(t *testing.T) {
			recipes := serviceFlags.FindAllStringSubmatch(readRecipe(t, "../"+name), -1)
			if len(recipes) != count {
				t.Errorf("got the recipes %q, want %d", recipes, count)
			}
			for _, recipe := range recipes {
				s := serveWithFlags(t, site, recipe[1])
				wantOnlyTheToken(t, client, s.scheme()+s.Addr(), token)
			}
		})
	}
}

func TestRecipesForNginxRefuseStrangers(t *testing.T) {
	t.Parallel()
	pages, err := filepath.Glob("../docs/guide/*/*.md")
	if err != nil {
		t.Fatal(err)
	}

	recipes := 0
	for _, page := range pages {
		text := readRecipe(t, page)
		for _, block := range nginxBlock.FindAllStringSubmatch(text, -1) {
			recipes++
			t.Run(filepath.Base(page), func(t *testing.T) {
				command := commandFlags.FindStringSubmatch(text)
				if command == nil {
					t.Fatal("the page does not show how to start the server")
				}
				checkNginxRecipe(t, block[1], command[1])
			})
		}
	}
	if recipes < 2 {
		t.Errorf("got %d recipes, want at least those of proxies.md and console.md", recipes)
	}
}

// checkNginxRecipe runs a recipe as it is, without its login, and with --insecure in place of that.
func checkNginxRecipe(t *testing.T, directives, flags string) {
	const publicName = "Host: shop.example"
	site := accesstest.NewSite(t)
	token := site.Token("ada", access.Operate)
	prefix := regexp.MustCompile(`location (\S*)/ `).FindStringSubmatch(directives)[1]
	deploy := func(login string) (url string) {
		s := serveWithFlags(t, site, strings.Replace(flags, "--tokens tokens", login, 1))
		listener := livetest.Listen(t)
		livetest.Nginx(t, listener, strings.ReplaceAll(directives, "127.0.0.1:7070", s.Addr()))
		return "http://" + listener.Addr().String() + prefix
	}

	wantOnlyTheToken(t, http.DefaultClient, deploy("--tokens tokens"), token, publicName)

	open := deploy("")
	for _, host := range []string{publicName, "Host: localhost"} {
		for _, path := range []string{"/v1/whoami", "/ui/"} {
			wantResponse(t, path+" without a login", responseTo(t, http.DefaultClient, "GET "+open+path, "", host), http.StatusForbidden, "--tokens", "--insecure")
		}
	}
	wantResponse(t, "a probe without a login", responseTo(t, http.DefaultClient, "GET "+open+"/readyz", "", publicName), http.StatusOK)

	wantResponse(t, "--insecure", responseTo(t, http.DefaultClient, "GET "+deploy("--insecure")+"/v1/whoami", "", publicName), http.StatusOK, "operate")
}

// This nginx adds no header and replaces the host, so only its version of HTTP gives it away.
func TestServerWithoutALoginRefusesTheClientsOfABareNginx(t *testing.T) {
	t.Parallel()
	s := serveWithFlags(t, nil, "")
	listener := livetest.Listen(t)
	livetest.Nginx(t, listener, "location / { proxy_pass http://"+s.Addr()+"; proxy_http_version 1.0; }")

	proxied := responseTo(t, http.DefaultClient, "GET http://"+listener.Addr().String()+"/v1/whoami", "")
	direct := responseTo(t, http.DefaultClient, "GET http://"+s.Addr()+"/v1/whoami", "")

	wantResponse(t, "through nginx", proxied, http.StatusForbidden, "HTTP/1.0", "--tokens", "--insecure")
	wantResponse(t, "directly", direct, http.StatusOK, "operate")
}
