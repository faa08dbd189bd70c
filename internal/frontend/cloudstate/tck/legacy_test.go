//go:build integration

package tck_test

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: CRDTs and eventing work with the published libraries of the legacy dialect. Method: each
// library serves testdata/crdts.proto, which explains the changes and texts, to two proxies.

func TestJavaLibraryRunsEntitiesAndCRDTs(t *testing.T) {
	needLibraries(t, "java", "javac", "mvn")
	const quickJVM = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Xmx256m"
	project := t.TempDir()
	shell(t, fmt.Sprintf(`cp -R internal/frontend/cloudstate/tck/testdata/java/. %[1]q && mkdir %[1]q/src/main/proto &&
		cp internal/frontend/cloudstate/tck/testdata/crdts.proto proto/cloudstate/tck/event_sourced.proto %[1]q/src/main/proto && cd %[1]q &&
		MAVEN_OPTS="$MAVEN_OPTS %s" mvn --batch-mode --quiet protobuf:compile compiler:compile jar:jar`, project, quickJVM))
	function := startProcess(t, livetest.FreeAddress(t), append(strings.Fields("java "+quickJVM+" -jar"), project+"/target/function.jar")...).listening()
	t.Run("kit", func(t *testing.T) {
		newKit(t, function.address).runCases([]testCase{
			{"discovery", discovery},
			{"event-sourced entity, changes", sourcedChanges},
			{"event-sourced entity, forward and side effect", javaRouting},
			{"event-sourced entity, failure", legacyFailure},
			{"event-sourced entity, HTTP", func(k *kit) { sourced.afterHTTP(k).expectRestart("A") }},
		})
	})
	runLegacyCases(t, function, legacyCase{"registers in a map", func(s *site) {
		s.change(s.a, "Values/registers", "ORMap a LWWRegister x", "{a:x}")
		s.change(s.b, "Values/registers", "ORMap a LWWRegister y; ORMap b LWWRegister z", "{a:y b:z}")
		s.change(s.a, "Values/registers", "", "{a:y b:z}")
	}})
}

// javaRouting expects no side effect, because the library sends none.
func javaRouting(k *kit) {
	e, two := sourced.entity(k, model.Sourced, "Process"), sourced.entity(k, model.SourcedTwo, "Call")
	target := callOf(two.service, "Call", packed(two.service, "Request", two.request("")))
	e.command(emit("A")+each("actions {forward {id: %q}}", two.id), "client_action {forward {"+target+"}}"+emitted("A")).returns("")
	two.expect("", two.replies(""))
	e.succeeds(each("actions {effect {id: %q}}", two.id), message("A"), "")
}

func TestJavaScriptLibraryRunsCRDTs(t *testing.T) {
	needNodePackages(t)
	function := startProcess(t, livetest.FreeAddress(t), "node", "testdata/node/crdts.js", root, t.TempDir()).listening()
	runLegacyCases(t, function, legacyCase{"registers in a map fail only their entity", func(s *site) {
		s.change(s.a, "Values/registers", "ORMap a LWWRegister x", "{a:x}")
		s.fails(s.b, "Values/registers", "", "check user container logs")
		s.change(s.b, "Values/beside", "Flag", "true")
	}})
}

type legacyCase struct {
	name string
	run  func(*site)
}

// site is a server with two proxies.
type site struct {
	t            *testing.T // of the current case
	server, a, b *process
}

func runLegacyCases(t *testing.T, function *process, own legacyCase) {
	address := livetest.FreeAddress(t)
	s := site{t: t}
	s.server = startProcess(t, address, launcher.Self("serve", "--data", t.TempDir(), "--listen", address, "--partitions", "2")...).listening()
	s.a, s.b = startProxy(t, function.address, "--server", address), startProxy(t, function.address, "--server", address)
	s.awaitProxies()
	for _, c := range []legacyCase{
		{"each type", legacyTypes},
		{"concurrent creation", legacyConcurrency},
		{"streamed commands", legacyStreams},
		{"votes", legacyVotes},
		{"failures", legacyFailures},
		{"deletion", legacyDeletion},
		{"eventing", legacyEventing},
		own,
		{"kill", legacyKill},
	} {
		t.Run(c.name, func(t *testing.T) { s.t = t; c.run(&s) })
	}
}

func (s *site) awaitProxies() {
	for _, p := range []*process{s.a.listening(), s.b.listening()} {
		livetest.Eventually(s.t, "the proxy is ready", func() bool { return strings.HasPrefix(fetch(http.MethodGet, p.address+"/readyz", ""), "200") })
	}
}

// send calls a method of an entity, which is named "Service/id".
func (s *site) send(p *process, entity, method, change string) string {
	service, id, _ := strings.Cut(entity, "/")
	return fetch(http.MethodPost, p.address+"/crdts."+service+"/"+method, fmt.Sprintf(`{"id":%q,"change":%q}`, id, change))
}

func (s *site) change(p *process, entity, change, want string) {
	s.t.Helper()
	if got := s.send(p, entity, "Change", change); got != fmt.Sprintf(`200 {"text":%q}`, want) {
		s.t.Fatalf("%q of %s: got %s, want %s", change, entity, got, want)
	}
}

func (s *site) fails(p *process, entity, change, want string) {
	s.t.Helper()
	if got := s.send(p, entity, "Change", change); !strings.HasPrefix(got, "500 ") || !strings.Contains(got, want) {
		s.t.Fatalf("%q of %s: got %s, want the failure %q", change, entity, got, want)
	}
}

// watch starts Watch with further fields. The function await reads events up to one that has a text,
// which is "end" after the last one.
func (s *site) watch(p *process, entity, fields string) (await func(text string), cancel func()) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), *patience)
	service, id, _ := strings.Cut(entity, "/")
	body := strings.NewReader(fmt.Sprintf(`{"id":%q%s}`, id, fields))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.address+"/crdts."+service+"/Watch", body)
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header = http.Header{"Content-Type": {"application/json"}, "Accept": {"text/event-stream"}}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { cancel(); _ = response.Body.Close() })
	lines := bufio.NewScanner(response.Body)
	return func(text string) {
		s.t.Helper()
		var got []byte
		for lines.Scan() {
			if got = append(got, lines.Bytes()...); strings.Contains(lines.Text(), text) {
				return
			}
		}
		if text != "end" || len(got) > 0 || lines.Err() != nil {
			s.t.Fatalf("watcher of %s: got %q and error %v, want %s", entity, got, lines.Err(), text)
		}
	}, cancel
}

// histories has changes and their texts, in turn. Each change comes through the other proxy.
var histories = map[string][]string{
	"gcounter":  {"GCounter 2", "2", "GCounter 3", "5", "GCounter 4", "9"},
	"pncounter": {"PNCounter -3", "-3", "PNCounter 10", "7", "PNCounter -9", "-2"},
	"gset":      {"GSet x", "[x]", "GSet y; GSet x", "[x y]", "GSet z", "[x y z]"},
	"orset":     {"ORSet +x; ORSet +y", "[x y]", "ORSet -x; ORSet +z", "[y z]", "ORSet -y; ORSet -z; ORSet +w", "[w]"},
	"register":  {"LWWRegister x", "x", "LWWRegister y", "y", "LWWRegister z", "z"},
	"flag":      {"Flag", "true", "Flag", "true"},
	"map": {
		"ORMap a PNCounter -1; ORMap b ORMap c ORSet +x", "{a:-1 b:{c:[x]}}",
		"ORMap a PNCounter -1; ORMap b ORMap c ORSet +y; ORMap b ORMap d ORMap e GSet z", "{a:-2 b:{c:[x y] d:{e:[z]}}}",
		"ORMap -a; ORMap a Flag; ORMap b ORMap -c; ORMap f GCounter 1", "{a:true b:{d:{e:[z]}} f:1}",
	},
}

func legacyTypes(s *site) {
	for id, history := range histories {
		watcher, cancel := s.watch(s.b, "Values/watched-"+id, "")
		watcher(`"none"`)
		for _, entity := range []string{"Values/" + id, "Values/watched-" + id} {
			proxies := []*process{s.a, s.b}
			s.change(s.b, entity, "", "none")
			for n := 0; n < len(history); n += 2 {
				s.change(proxies[n/2%2], entity, history[n], history[n+1])
			}
			s.change(s.a, entity, "", history[len(history)-1])
			s.change(s.b, entity, "", history[len(history)-1])
		}
		watcher(`"` + history[1] + `"`)
		cancel()
	}
	// Protocol 0.2 stores the same for this counter: see TestCRDTKeepsConcurrentChangesAcrossRestarts.
	got := fetch(http.MethodGet, s.server.address+"/v1/entities/cloudstate-crdt/default%2FValues%2Fpncounter", "")
	if want := `"crdt":{"type":"PNCounter","value":-2}`; !strings.Contains(got, want) {
		s.t.Errorf("got %s, want %s in it", got, want)
	}
}

func legacyConcurrency(s *site) {
	for n := range 10 {
		entity := fmt.Sprint("Values/concurrent-", n)
		var callers sync.WaitGroup
		for _, p := range []*process{s.a, s.b, s.a, s.b} {
			callers.Go(func() { s.send(p, entity, "Change", "ORMap k PNCounter 1") })
		}
		callers.Wait()
		s.change(s.a, entity, "", "{k:4}")
		s.change(s.b, entity, "", "{k:4}")
	}
}

func legacyStreams(s *site) {
	const entity = "Values/streams"
	endless, _ := s.watch(s.a, entity, "")
	ending, _ := s.watch(s.a, entity, `,"endAt":"2"`)
	failing, _ := s.watch(s.a, entity, `,"failAt":"2"`)
	_, cancelSilently := s.watch(s.a, entity, "")
	_, cancelWithChange := s.watch(s.a, entity, `,"atCancel":"GCounter 10"`)
	s.change(s.b, entity, "GCounter 1", "1")
	endless(`"1"`)
	s.change(s.a, entity, "GCounter 1", "2")
	ending(`"2"`)
	ending("end")
	failing("boom")
	cancelSilently()
	cancelWithChange()
	endless(`"12"`)
	s.change(s.a, entity, "GCounter 1", "13")
	s.change(s.b, entity, "GCounter 1", "14")
	endless(`"14"`)
}

// legacyVotes follows the presence service of Cloudstate's chat sample.
func legacyVotes(s *site) {
	const entity, present = "Votes/ada", `,"change":"Vote yes","atCancel":"Vote no"`
	monitor, _ := s.watch(s.a, entity, "")
	monitor("0/1 no")
	remote, leaveRemote := s.watch(s.b, entity, present)
	monitor("1/2 no")
	_, leaveLocal := s.watch(s.a, entity, present)
	monitor("2/2 yes")
	remote("2/2 yes")
	leaveRemote()
	monitor("1/2 yes")
	leaveLocal()
	monitor("0/2 no")

	s.change(s.a, "Values/votes", "ORMap k Vote yes", "{k:1/1 yes}")
	s.change(s.b, "Values/votes", "ORMap k Vote yes", "{k:2/2 yes}")
	s.change(s.a, "Values/votes", "ORMap k Vote no", "{k:1/2 no}")
}

func legacyFailures(s *site) {
	const entity = "Values/failures"
	s.fails(s.a, entity, "PNCounter 100; fail", "boom")
	s.change(s.a, entity, "PNCounter 1", "1")
	s.fails(s.a, entity, "PNCounter 100; fail", "")
	s.fails(s.a, entity, "PNCounter 100; throw", "thrown")
	s.change(s.a, entity, "PNCounter 1", "2")
	watcher, _ := s.watch(s.a, entity, "")
	s.fails(s.a, entity, "fail", "boom")
	s.change(s.a, entity, "PNCounter 1", "3")
	watcher(`"3"`)
}

func legacyDeletion(s *site) {
	for _, entity := range []string{"Values/deleted", "Votes/deleted"} {
		local, _ := s.watch(s.a, entity, "")
		remote, _ := s.watch(s.b, entity, "")
		s.change(s.b, entity, "Vote yes", "1/1 yes")
		local("1/2 no")
		s.change(s.a, entity, "delete", "1/2 no")
		local("error")
		remote("Entity deleted")
		s.fails(s.a, entity, "", "Entity deleted")
		s.fails(s.b, entity, "", "Entity deleted")
	}
}

func legacyEventing(s *site) {
	events := func(topic string) string {
		return fetch(http.MethodGet, s.server.address+"/v1/topics/"+topic+"/events", "")
	}
	for _, method := range []string{"Drop", "Announce"} {
		if got := s.send(s.a, "Values/events", method, ""); !strings.HasPrefix(got, "200") {
			s.t.Fatalf("%s: got %s, want status 200", method, got)
		}
	}
	livetest.Eventually(s.t, "Relay has passed the event on", func() bool { return strings.Contains(events("second"), "crdts.Request") })
	if got := events("discard"); strings.Contains(got, "crdts.Request") {
		s.t.Errorf("got %s in the topic discard, want no event", got)
	}
}

func legacyKill(s *site) {
	for id, history := range histories {
		for n := 0; n < len(history); n += 2 {
			s.change(s.a, "Values/killed-"+id, history[n], history[n+1])
		}
	}
	all := []*process{s.server, s.a, s.b}
	for _, p := range all {
		p.Kill()
	}
	for _, p := range all {
		p.start()
		p.listening()
	}
	s.awaitProxies()
	for id, history := range histories {
		s.change(s.b, "Values/killed-"+id, "", history[len(history)-1])
	}
}
