package script

import (
	"slices"
	"testing"
)

func TestSeedDeterminesACaseThatParseReadsBack(t *testing.T) {
	for _, family := range []string{Entities, Workflows, Streams, Retries, SplitEntities, SplitWorkflows, Wrappings, Outages, Sagas, Races, Clocks, Deployments} {
		for seed := range uint64(100) {
			text := Generate(family, seed, nil).String()
			if again := Generate(family, seed, nil).String(); again != text {
				t.Fatalf("seed %d: got\n%s\nand then\n%s", seed, text, again)
			}
			if parsed, err := Parse("# a comment\n\n" + text); err != nil || parsed.String() != text {
				t.Fatalf("seed %d: got %v, error %v, want\n%s", seed, parsed, err, text)
			}
		}
	}
}

func TestParseRefusesTextsThatAreNoTree(t *testing.T) {
	for _, text := range []string{"", "entities\nworkflows\n", "entities\n    sleep\n"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q: got no error", text)
		}
	}
}

func TestEachOperationIsGeneratedUnlessItIsExcluded(t *testing.T) {
	for family, choices := range map[string][]choice{
		Entities:  slices.Concat(entityActions, changes, sends, reminders, refusals, updateEnds, transitions),
		Retries:   retryActions,
		Streams:   slices.Concat(streamActions, writings),
		Workflows: slices.Concat(workflowActions, startable, plain, values, children, nested, mainOnly),

		Wrappings:   slices.Concat(awaitedWork, localWork, endings, childRuns, overlapping),
		Races:       lostRaces,
		Reuses:      reuseActions,
		Mailboxes:   mailboxActions,
		Mistakes:    mistakeStatements,
		Deployments: slices.Concat(harmlessChanges, storedValues),

		Cancellations: slices.Concat(storedPayments, attemptedPayments, orderActions),
		Contracts:     contractActions,
	} {
		generated := map[string]bool{}
		for seed := range uint64(150) {
			for _, feature := range Generate(family, seed, nil).Features() {
				generated[feature] = true
			}
			if root := Generate(family, seed, []string{"tail", "deploy"}); root.Contains("tail", "deploy") {
				t.Fatalf("seed %d has an excluded feature:\n%v", seed, root)
			}
		}
		for _, c := range choices {
			if !generated[c.op] {
				t.Errorf("no case of %s has %s", family, c.op)
			}
		}
	}
}

func TestShrinkKeepsOnlyTheNeededNodesAndArguments(t *testing.T) {
	root, err := Parse("entities ttl=5 strict\n  sleep for=1\n  call to=box/a http\n    add n=1\n    panic odd\n  crash\n")
	if err != nil {
		t.Fatal(err)
	}
	Shrink(root, func() bool { return root.Has("strict") && root.Contains("panic") })
	if got, want := root.String(), "entities strict\n  call to=box/a\n    panic\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
