//go:build integration

package conformance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// bothLanguages starts the services of TypeScript, and those of Python with the prefix Python.
func (s *stage) bothLanguages(t *testing.T) []*process {
	services := []*process{s.addService(t, typeScript), s.addService(t, python, "PREFIX=Python")}
	for _, service := range services {
		s.user(t, 0).register(service.address)
	}
	return services
}

func TestPythonWorkflowKilledHalfwayCountsEachCallOnce(t *testing.T) {
	s := newStage(t, typeScript, python)
	u := s.single(t)
	services := s.bothLanguages(t)
	const calls = `["call","total/$/add",1],["call","Object/$/run",[["append","a",1],["get","a"]]]`
	release := u.hold("$")
	id := u.send("PythonFlow/$/run", `[`+calls+`,["visit","$"],`+calls+`]`)
	u.reached("$")
	for _, p := range append(services, u.server) {
		p.kill()
		p.start(t)
	}
	release()
	u.awaitReady()
	u.is(u.attach(id), `[1,[[1]],2,[[1,1]]]`)
	if steps := u.command("workflow", "steps", "invocation", id); strings.Count(steps, u.expand("total/$ add")) != 2 {
		t.Fatalf("want two calls of the entity in:\n%s", steps)
	}
}

func TestDrillOfOneServerCountsEachCallOnce(t *testing.T) {
	for _, m := range fulltest.Sample(t, 1, modes[:2]) {
		t.Run(m.name, func(t *testing.T) {
			s := newStage(t, typeScript, python)
			s.single(t, m.serve...)
			services := s.bothLanguages(t)
			for _, victims := range [][]*process{s.servers, services[:1], services[1:], append(services, s.servers...)} {
				s.user(t, 0).drill(victims, true)
			}
		})
	}
}

func TestDrillOfThreeReplicasCountsEachCallOnce(t *testing.T) {
	s := newStage(t, typeScript, python)
	peers := []string{livetest.FreeAddress(t), livetest.FreeAddress(t), livetest.FreeAddress(t)}
	for _, peer := range peers {
		s.addServer(t, "--replicas", strings.Join(peers, ","), "--advertise", peer, "--data", t.TempDir())
	}
	s.drillEachServer(t)
}

func TestDrillOfClusterCountsEachCallOnce(t *testing.T) {
	s := newStage(t, typeScript, python)
	url := database.ForTest(t).URL()
	for range 3 {
		s.addServer(t, "--cluster", url, "--advertise", livetest.FreeAddress(t))
	}
	s.drillEachServer(t)
}

// drillEachServer has the others finish the work of each server, so it also uses the ports of followers.
// Then it kills all processes.
func (s *stage) drillEachServer(t *testing.T) {
	services := s.bothLanguages(t)
	for i, victim := range s.servers {
		s.user(t, (i+1)%len(s.servers)).drill([]*process{victim}, false)
		victim.start(t)
		s.user(t, i)
	}
	s.user(t, 0).drill(append(services, s.servers...), true)
}

// drill kills processes while Python workflows call Go, TypeScript, and TypeScript through Go.
func (u *user) drill(victims []*process, restart bool) {
	const flows, rounds = 4, 6
	release := u.hold("$end")
	for i := range flows {
		script := repeat(rounds, `["call","total/$@/add",1],["send","Object/$/run",[["append","@",#]]],["visit","$"],`+
			`["call","relay/$@-#/run",[[["append","a",#],["call","total/$@-#/add",1],["get","a"]]]]`)
		script = strings.ReplaceAll(`[`+script+`,["visit","$end"],["call","Object/$/run",[["get","@"]]]]`, "@", fmt.Sprint(i))
		u.has(u.persist("POST", fmt.Sprintf("PythonFlow/$%d/run/send", i), script), 202, "")
	}
	livetest.Eventually(u, "half of the work is done", func() bool { return u.point("$").count.Load() >= flows*rounds/2 })
	for _, victim := range victims {
		victim.kill()
	}
	if restart {
		for _, victim := range victims {
			victim.start(u.T)
		}
	}
	release()
	for i := range flows {
		u.is(u.persist("GET", fmt.Sprintf("restate/workflow/PythonFlow/$%d/attach", i), ""), `[`+repeat(rounds, `#,[[1,[#]]]`)+`,[[`+repeat(rounds, "#")+`]]]`)
	}
	u.is(u.persist("POST", "Plain/run", `[["call","total/$0/add",0]]`), fmt.Sprintf("[%d]", rounds))
}

// persist repeats a request while the server is unavailable.
func (u *user) persist(method, path, body string) (got answer) {
	livetest.Wait(func() bool {
		got = u.request(method, u.server.clients, path, body)
		return got.status != 0 && got.status != 503
	})
	return got
}
