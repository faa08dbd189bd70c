//go:build integration

package baddays_test

import "testing"

// testWayBack lets release 0.5.0 continue the runs that this tree has begun with --keep-format.
func (u upgrade) testWayBack(t *testing.T) {
	dir := t.TempDir()
	serve := func(program string, flags ...string) *node {
		return startCommand(t, append([]string{program, "serve", "--data", dir}, flags...)).serving()
	}
	n := serve(u.old)
	b := openBooks(n)
	replace := func(format, program string, flags ...string) {
		b.pay(n)
		n.Kill()
		n = serve(program, flags...)
		b.check(n)
		n.await("GET", "overview", "", `"format":`+format)
	}
	replace("6", u.ours, "--keep-format")
	replace("6", u.old)
	replace("7", u.ours)
}

// testFormatBesideTheOldNode begins with format 3, which only the node of this tree tries to raise.
func (u upgrade) testFormatBesideTheOldNode(t *testing.T) {
	url := newDatabase(t).URL()
	old := startCommand(t, []string{u.old, "serve", "--cluster", url, "--partitions", "8", "--groups", "4", "--keep-format"}).serving()
	b := openBooks(old)
	ours := startCommand(t, []string{u.ours, "serve", "--cluster", url}).serving()
	ours.await("GET", "overview", "", `"format":6`)
	b.pay(ours)
	b.check(old)

	b.pay(old)
	old.Stop(patience)
	ours.await("GET", "overview", "", `"format":7`)
	b.check(ours)
}
