//go:build integration

package server

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"go/version"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: every version opens the data of every release whole. Method: each release writes the depot in
// its storages into testdata/releases/VERSION. The data is taken from running
// servers, so that it has checkpoints and a log after them. Never change these files.

var addRelease = flag.String("add-release", "", "write the golden data of this `version`")

// releaseNumbers has the releases whose directories are named after their commits. The directories 24ee1d43, format-2
// and format-3 have data of commits between 0.2.0 and 0.3.0.
var releaseNumbers = map[string]string{"72538dc": "0.1.0", "2a95a3a": "0.2.0"}

// storedFormat writes and opens golden data. Both get a configuration without a place for the data.
type storedFormat struct {
	write func(t *testing.T, c Config, w writing) []byte
	open  func(t *testing.T, c Config, data []byte) []Config
}

// storedFormats has the first word of each file's name. Suffixes follow it.
var storedFormats = map[string]storedFormat{
	"directory": {writeDirectory, openDirectory},
	"replicas":  {writeReplicas, openReplicas},
	"postgres":  {writeSchema, openSchema},
	"bucket":    {writeBucket, openBucket},
	"export":    {writeExport, openDirectory},
	"archive":   {func(t *testing.T, c Config, w writing) []byte { return writeBackup(t, c, w, false) }, openArchive},
	"follower":  {func(t *testing.T, c Config, w writing) []byte { return writeBackup(t, c, w, true) }, openDirectory},
}

const (
	encryptedSuffix = "-encrypted"
	raisedSuffix    = "-raised" // the data has reader 2
	formatSuffix    = "-format" // with a digit: the data has that format, and the wharf
)

// releaseFiles are the files of which each must be in the data of some release.
var releaseFiles = []string{
	"directory-format1", "directory-format3", "directory-format6",
	"directory-format2", "replicas-format2", "postgres-format2", "archive-format2", "export-format2",
	"directory-format7", "replicas-format7", "postgres-format7", "archive-format7", "export-format7", "follower-format7",
	"bucket-format7", "directory-format7" + encryptedSuffix, "postgres" + encryptedSuffix,
	"directory-format8", "replicas-format8", "postgres-format8", "archive-format8", "export-format8", "follower-format8",
	"bucket-format8", "directory-format8" + encryptedSuffix,
}

// nextReleaseFiles are the files that the next release writes with -add-release. Every clone carries them for good, so
// they are the four promised storages. Another is only for a release whose format is new, or whose writer has changed.
var nextReleaseFiles = []string{"directory-format8", "replicas-format8", "postgres-format8", "archive-format8"}

// depotKeys name the two parts of the data. A restart lies between them. The files of the formats 1 and 2 continue the
// data of release 0.2.0, and so also have the parts laterKeys.
var (
	depotKeys = []string{"checkpoint", "log"}
	laterKeys = []string{"later-checkpoint", "later-log"}
)

// writing says how the data of a file comes about.
type writing struct {
	pier    *pier
	stopped bool // the data is taken after its servers have stopped
}

// parseName returns the row of a file, and the digit after its formatSuffix or 0.
func parseName(name string) (_ storedFormat, format int) {
	place, _, _ := strings.Cut(name, "-")
	if _, digit, ok := strings.Cut(name, formatSuffix); ok {
		format = int(digit[0] - '0')
	}
	return storedFormats[place], format
}

// isBackup reports whether the data of a file counts as restored once it is opened.
func isBackup(name string) bool {
	return strings.HasPrefix(name, "archive") || strings.HasPrefix(name, "follower")
}

func continuesOldData(format int) bool { return format == 1 || format == 2 }

func TestEachFormatOfEachReleaseIsOpenedAndContinued(t *testing.T) {
	goldentest.Releases(t) // skips the test in the module's zip
	patience := soon / 2   // a timer that begins anew is too late
	if *addRelease != "" {
		patience = 2 * soon
		t.Run("write", writeFormats)
	}
	files, _ := filepath.Glob("testdata/releases/*/*.txt")
	for _, name := range releaseFiles {
		if !slices.ContainsFunc(files, func(file string) bool { return filepath.Base(file) == name+".txt" }) {
			t.Errorf("no release has the file %s", name)
		}
	}
	for _, file := range chooseFiles(t, files) {
		dir, name := filepath.Base(filepath.Dir(file)), strings.TrimSuffix(filepath.Base(file), ".txt")
		release := cmp.Or(releaseNumbers[dir], dir)
		t.Run(release+"/"+name, func(t *testing.T) {
			if release != latestRelease(files, name) {
				skipUnderRace(t, "opens the data of an older release")
			}
			continueRelease(t, release, file, patience)
		})
	}
}

// chooseFiles returns all files in the long form. The short form has those of the last release that has any, one file
// for each other format on each storage, and two of the oldest files, whose names have no format.
func chooseFiles(t *testing.T, files []string) (chosen []string) {
	if fulltest.Long() {
		return files
	}

	var last string
	for _, name := range releaseFiles {
		if release := latestRelease(files, name); isLaterRelease(release, last) {
			last = release
		}
	}

	var oldest []string
	groups := map[string][]string{}
	for _, file := range files {
		storage, _, _ := strings.Cut(filepath.Base(file), "-")
		if storage == "export" || storage == "follower" {
			storage = "directory"
		}
		if _, format := parseName(filepath.Base(file)); format == 0 {
			oldest = append(oldest, file)
		} else {
			key := fmt.Sprint(storage, format)
			groups[key] = append(groups[key], file)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(groups)) {
		ofLast := slices.DeleteFunc(slices.Clone(groups[key]), func(file string) bool { return filepath.Base(filepath.Dir(file)) != last })
		if len(ofLast) > 0 {
			chosen = append(chosen, ofLast...)
		} else {
			chosen = append(chosen, fulltest.Sample(t, 1, groups[key])...)
		}
	}
	return append(chosen, fulltest.Sample(t, 2, oldest)...)
}

// latestRelease returns the highest version that has one of the releaseFiles, and "" for any other name.
func latestRelease(files []string, name string) (latest string) {
	if !slices.Contains(releaseFiles, name) {
		return ""
	}
	for _, file := range files {
		dir := filepath.Base(filepath.Dir(file))
		if filepath.Base(file) == name+".txt" && strings.Contains(dir, ".") && isLaterRelease(dir, latest) {
			latest = dir
		}
	}
	return latest
}

// isLaterRelease compares two versions by their numbers, as Go compares its own. The empty one is the earliest.
func isLaterRelease(a, b string) bool { return version.Compare("go"+a, "go"+b) > 0 }

// skipUnderRace skips a test that takes long under the race detector, and shows it little. The reason continues "it".
func skipUnderRace(t *testing.T, reason string) {
	t.Helper()
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skipf("it %s: it runs without the race detector, as in .ci/run full", reason)
	}
}

// isInRows reports whether a file has format 3 or a later one.
func isInRows(release, name string) bool {
	if _, format := parseName(name); format != 0 {
		return format >= 3
	}
	return !slices.Contains([]string{"0.1.0", "0.2.0", "24ee1d43", "format-2"}, release)
}

// continueRelease opens golden data, checks it and finishes its runs. Data of each format ends with the newest.
func continueRelease(t *testing.T, release, file string, patience time.Duration) {
	name := strings.TrimSuffix(filepath.Base(file), ".txt")
	if strings.HasPrefix(name, "replicas") || strings.HasPrefix(name, "archive") {
		fulltest.Slow(t, "opens one of many copies of the depot")
	}
	t.Parallel()
	stored, format := parseName(name)
	c := depotConfig(t, name)
	if format != 0 {
		c.Pools = []string{tugs}
	}
	var p *pier
	if hasPier(release) {
		p = openPier(t, c.App, file)
		c = p.configure(t, c, pierVersion)
	}
	configs := stored.open(t, c, readGolden(t, file))
	if configs[0].Files.Address != "" {
		wantTablesOfABucket(t, configs[0].Cluster, format)
	}
	if !isInRows(release, name) && configs[0].Cluster == "" {
		compareConverted(t, configs[0])
	}
	if format >= msg.FormatDefaults && strings.HasPrefix(name, "directory") {
		wantStoredOpenIndex(t, stored.open(t, c, readGolden(t, file))[0])
	}

	servers := startAll(t, configs)
	if p != nil {
		p.server.Store(servers[0])
	}
	if release == anotherBuild && !fulltest.Long() { // Its timers are not due yet.
		for _, s := range servers {
			s.clock.Raise(s.clock.Time().Add(soon))
		}
	}
	if activated, err := servers[0].Activate(t.Context()); err != nil || activated != isBackup(name) {
		t.Fatalf("got %v and %v, want a hold only of a backup", activated, err)
	}
	if configs[0].Files.Address != "" {
		depot{servers[0], "", patience}.claimBucket()
	}
	keys, wharfKeys := depotKeys, depotKeys
	if continuesOldData(format) {
		keys, wharfKeys = slices.Concat(depotKeys, laterKeys), laterKeys
	}
	for _, key := range keys {
		d := depot{servers[0], key, patience}
		d.finishEntities()
		d.finishRuns()
		if release != "0.1.0" { // it had no topics
			d.finishTopic()
		}
		if strings.HasSuffix(name, yardSuffix) {
			d.finishYard()
		}
		if format != 0 && slices.Contains(wharfKeys, key) {
			d.finishWharf(format)
		}
		if p != nil && slices.Contains(wharfKeys, key) {
			stevedore{d, p}.finishPier()
		}
		if p != nil {
			stevedore{d, p}.finishExtensions()
		}
	}

	wantFormat(t, servers, msg.FormatNewest)
	endAll(t, servers...)
	wantRows(t, configs)
}

// finishExtensions finishes the parts that later releases have added to the pier.
func (v stevedore) finishExtensions() {
	if v.pier.hasSlipway {
		v.finishSlipway()
	}
	if v.pier.hasJetty {
		v.finishJetty()
		for _, a := range v.pier.additions {
			a.finish(v)
		}
	}
}

// wantFormat checks the format of the data. Of replicas, only the leader reports it.
func wantFormat(t *testing.T, servers []*runningServer, format int) {
	t.Helper()
	livetest.Eventually(t, fmt.Sprint("the data has format ", format), func() bool {
		return slices.ContainsFunc(servers, func(s *runningServer) bool { return s.overview().Format == format })
	})
}

func readGolden(t testing.TB, file string) []byte {
	t.Helper()
	if strings.HasPrefix(file, "testdata/releases/") {
		goldentest.Releases(t) // skips the test in the module's zip
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// writeFormats writes the files that a release lacks, so that a repeat completes it.
func writeFormats(t *testing.T) {
	dir := filepath.Join("testdata/releases", *addRelease)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range nextReleaseFiles {
		file := filepath.Join(dir, name+".txt")
		if _, err := os.Stat(file); err == nil {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stored, _ := parseName(name)
			writeData(t, file, stored.write)
		})
	}
}

// writeData writes a file with the data that its name asks for, and the file with the values that its runs have seen.
func writeData(t *testing.T, file string, write func(*testing.T, Config, writing) []byte) {
	name := strings.TrimSuffix(filepath.Base(file), ".txt")
	if _, format := parseName(name); format != msg.FormatNewest {
		t.Fatalf("%s: this version writes only format %d", name, msg.FormatNewest)
	}
	c := depotConfig(t, name)
	w := writing{pier: newPier(c.App, file)}
	data := write(t, w.pier.configure(t, c, pierVersion), w)
	seen, err := json.MarshalIndent(w.pier.seen, "", "\t")
	if err == nil && !t.Failed() {
		err = errors.Join(os.WriteFile(seenFile(file), append(seen, '\n'), 0o644), os.WriteFile(file, data, 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func depotConfig(t *testing.T, name string) Config {
	t.Helper()
	c := Config{App: depotApp(), Partitions: 2, Retention: ages}
	_, format := parseName(name)
	if format != 0 {
		c = wharfConfig(c, format)
	}
	if strings.HasSuffix(name, yardSuffix) {
		c.App = depotApp(yardParts()...)
	}
	if format >= 2 || strings.HasSuffix(name, yardSuffix) {
		c.Hooks = []string{"shop=stripe:" + hookFile(t, "old")}
	}
	if strings.HasSuffix(name, encryptedSuffix) {
		c.EncryptionKeys = filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(c.EncryptionKeys, []byte("golden "+base64.StdEncoding.EncodeToString(make([]byte, 32))), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func startAll(t *testing.T, configs []Config) (servers []*runningServer) {
	t.Helper()
	for _, c := range configs {
		servers = append(servers, startServer(t, c))
	}
	for _, s := range servers {
		s.waitReady()
	}
	return servers
}

// fillDepot writes both parts of the data, and calls take while the servers are idle after the second.
// For stopped data, it calls take later, without a server.
func fillDepot(t *testing.T, configs []Config, w writing, take func(*runningServer) []byte) (data []byte) {
	t.Helper()
	w.pier.fillOlder(t, configs)
	began := time.Now()
	fillPart(t, configs, w, depotKeys[0], func(stevedore) {})
	if w.stopped {
		fillPart(t, configs, w, depotKeys[1], func(stevedore) {})
		return take(nil)
	}
	fillPart(t, configs, w, depotKeys[1], func(v stevedore) {
		data = take(v.runningServer)
		v.wantEndingsOpen()
	})
	if time.Since(began) > soon-10*time.Second {
		t.Fatal("the writing was so slow that timers may have fired: repeat it")
	}
	return data
}

// fillPart starts the servers, writes one part of the data, and calls whenIdle before it stops them.
func fillPart(t *testing.T, configs []Config, w writing, key string, whenIdle func(stevedore)) {
	t.Helper()
	servers := startAll(t, configs)
	w.pier.server.Store(servers[0])
	v := stevedore{depot{servers[0], key, soon}, w.pier}
	v.fill()
	v.fillTopic()
	v.fillWharf()
	v.fillPier()
	v.fillJetty()
	for _, a := range w.pier.additions {
		a.fill(v)
	}
	v.fillSlipway()
	time.Sleep(3 * time.Second) // until the servers write no more
	whenIdle(v)
	close(w.pier.holds[key])
	endAll(t, servers...)
}

// pack returns a directory as text.
func pack(t *testing.T, dir string) []byte {
	t.Helper()
	return goldentest.Pack(t, os.DirFS(dir))
}

// unpack returns a new directory with the files of pack.
func unpack(t *testing.T, text []byte) string {
	t.Helper()
	return goldentest.Unpack(t, text)
}

func writeDirectory(t *testing.T, c Config, w writing) []byte {
	c.DataDir = t.TempDir()
	return fillDepot(t, []Config{c}, w, func(*runningServer) []byte { return pack(t, c.DataDir) })
}

func openDirectory(t *testing.T, c Config, data []byte) []Config {
	c.DataDir = unpack(t, data)
	return []Config{c}
}

// replicasIn returns three replicas on new ports, with their data below a directory.
func replicasIn(t *testing.T, c Config, dir string) []Config {
	configs := replicaConfigs(t)
	for i := range configs {
		r := &configs[i]
		r.App, r.Frontends, r.Retention, r.DataDir = c.App, c.Frontends, c.Retention, filepath.Join(dir, strconv.Itoa(i+1))
		r.Hooks, r.Brokers, r.Drivers, r.Pools = c.Hooks, c.Brokers, c.Drivers, c.Pools
		r.Services, r.AllowedURLs, r.KeepFormat = c.Services, c.AllowedURLs, c.KeepFormat
		r.AllowedEndpoints = c.AllowedEndpoints
	}
	return configs[:]
}

func writeReplicas(t *testing.T, c Config, w writing) []byte {
	dir := t.TempDir()
	return fillDepot(t, replicasIn(t, c, dir), w, func(*runningServer) []byte { return packAtRest(t, dir) })
}

// packAtRest copies the directories of running replicas until two copies agree. With a write in between, the last
// replica could have a committed entry that the others lack, which no crash can bring about.
func packAtRest(t *testing.T, dir string) []byte {
	var files fstest.MapFS
	livetest.Eventually(t, "the replicas write nothing during a copy", func() bool {
		before := files
		files = readTree(t, dir)
		return reflect.DeepEqual(before, files)
	})
	return goldentest.Pack(t, files)
}

// readTree copies a directory into memory. Unlike compressing it, that fits between two writes on a busy machine.
func readTree(t *testing.T, dir string) fstest.MapFS {
	files := fstest.MapFS{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		files[name] = &fstest.MapFile{Mode: entry.Type() | 0o600}
		if !entry.IsDir() {
			files[name].Data, err = os.ReadFile(filepath.Join(dir, name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func openReplicas(t *testing.T, c Config, data []byte) []Config {
	return replicasIn(t, c, unpack(t, data))
}

func writeSchema(t *testing.T, c Config, w writing) []byte {
	db := database.ForTest(t)
	c = onDatabase(c, db)
	c.Groups = 2
	return fillDepot(t, []Config{c}, w, func(*runningServer) []byte {
		dump, err := db.Dump("holdfast")
		if err != nil {
			t.Fatal(err)
		}
		return dump
	})
}

func openSchema(t *testing.T, c Config, data []byte) []Config {
	fulltest.Slow(t, "starts a real database")
	return []Config{onDatabase(c, restoreSchema(t, data))}
}

// onDatabase returns a node of a cluster. If it has brokers, the database is one of them, for the sink of a view.
func onDatabase(c Config, db *database.Server) Config {
	c.Cluster = db.URL()
	if c.Brokers != nil {
		c.Brokers = append(c.Brokers, "db="+c.Cluster)
	}
	return c
}

// restoreSchema returns a new database with a dump.
func restoreSchema(t *testing.T, data []byte) *database.Server {
	db := database.ForTest(t)
	conn, err := pgx.Connect(t.Context(), db.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	// Another program may have the ports of the node in the dump.
	gone := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(gone.Close)
	_, restored := conn.Exec(t.Context(), string(data))
	_, moved := conn.Exec(t.Context(), "UPDATE holdfast.node SET address = $1, url = $2", gone.Listener.Addr().String(), gone.URL)
	marked := (&MoveMark{Cluster: db.URL()}).Run(t.Context()) // the node in the dump never arrives
	if err := errors.Join(restored, moved, marked); err != nil {
		t.Fatal(err)
	}
	return db
}

func writeExport(t *testing.T, c Config, w writing) []byte {
	c.Cluster, c.Groups = database.ForTest(t).URL(), 2
	fillDepot(t, []Config{c}, w, func(*runningServer) []byte { return nil })
	export := Transfer{Export: true, Cluster: c.Cluster, DataDir: t.TempDir(), EncryptionKeys: c.EncryptionKeys}
	if err := export.Run(t.Context(), c.App, io.Discard, io.Discard); err != nil {
		t.Fatal(err)
	}
	return pack(t, export.DataDir)
}

// writeBackup returns an archive or a follower.
func writeBackup(t *testing.T, c Config, w writing, follow bool) []byte {
	c.DataDir = t.TempDir()
	return fillDepot(t, []Config{c}, w, func(s *runningServer) []byte { return pack(t, takeBackup(t, s, follow)) })
}

// takeBackup returns the directory of a new archive or follower.
func takeBackup(t *testing.T, s *runningServer, follow bool) string {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second) // a follower has no end
	defer cancel()
	began, to := time.Now(), t.TempDir()
	b := backup.New(backup.Config{To: backup.Location{Name: to}, Follow: follow, Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		request, _ := http.NewRequestWithContext(ctx, method, "http://"+s.Addr()+path, nil)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return nil, err
		}
		return response.Body, nil
	}})
	if err := b.Run(ctx); b.Progress().Until.Before(began) {
		t.Fatalf("got %+v and %v, want a complete backup", b.Progress(), err)
	}
	return to
}

func openArchive(t *testing.T, c Config, data []byte) []Config {
	restore := backup.Restore{From: backup.Location{Name: unpack(t, data)}, Dir: t.TempDir()}
	if _, err := restore.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.DataDir = restore.Dir
	return []Config{c}
}
