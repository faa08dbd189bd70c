//go:build invariants

package embedded

// Goal: the conformance suite reports each bug that can be planted in this package.
// Method: the case that must fail stands beside each bug.

import (
	"testing"

	"github.com/holdfast-io/holdfast/host/hosttest"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

const (
	neededFiles    = "a file stays while its writer, the manifest or a hold needs it"
	damageManifest = "damage to a file or the manifest is reported or harmless"
)

func TestSuiteReportsPlantedBugs(t *testing.T) {
	defer invariant.Plant(invariant.None)
	unsynced := lyingHarness(segmentSuffix, 0)
	for _, bug := range []struct {
		mutant  invariant.Mutant
		harness hosttest.Harness
		names   []string
	}{
		{invariant.TrustCache, harness(), []string{failedSync, histories}},
		{invariant.TrustCache, unsynced, []string{readThenCut}},
		{invariant.TrustSeal, unsynced, []string{dyingClose, histories}},
		{invariant.AcceptTornFrame, harness(), []string{anyPages, tornAtEveryByte, damageSealed}},
		{invariant.AcceptStaleFrame, harness(), []string{earlierLap}},
		{invariant.CutDamage, harness(), []string{damageSealed, blankPages}},
		{invariant.SkipNotes, harness(), []string{blankPages}},
		{invariant.WriteAfterFailure, harness(), []string{failedSync}},
		{invariant.AcceptOldEpoch, harness(), []string{oldEpoch}},
		{invariant.IgnoreFullDisk, harness(), []string{fullDisk}},
		{invariant.KeepMarks, harness(), []string{marksOutlive}},
		{invariant.PublishOneByOne, harness(), []string{atomicPublication}},
		{invariant.RemoveNamedFile, harness(), []string{neededFiles, atomicManifest}},
		{invariant.SkipChecksum, harness(), []string{damageManifest}},
	} {
		invariant.Plant(bug.mutant)
		reported(t, bug.mutant.String(), bug.harness, bug.names...)
	}
}
