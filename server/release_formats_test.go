package server

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"flag"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: every version opens the data of every release whole. Method: each release writes the depot in
// each format into testdata/releases/VERSION. The data is taken from running
// servers, so that it has checkpoints and a log after them. Never change these files.

var addRelease = flag.String("add-release", "", "write the golden data of this `version`")

// storedFormat writes and opens golden data. Both get a configuration without a place for the data.
type storedFormat struct {
	write func(t *testing.T, c Config) []byte
	open  func(t *testing.T, c Config, golden []byte) []Config
}

var storedFormats = map[string]storedFormat{
	"directory": {writeDirectory, openDirectory},
	"replicas":  {writeReplicas, openReplicas},
	"postgres":  {writeSchema, openSchema},
	"export":    {writeExport, openDirectory},
	"archive":   {func(t *testing.T, c Config) []byte { return writeBackup(t, c, false) }, openArchive},
	"follower":  {func(t *testing.T, c Config) []byte { return writeBackup(t, c, true) }, openDirectory},

	"directory" + encryptedSuffix: {writeDirectory, openDirectory},
	"postgres" + encryptedSuffix:  {writeSchema, openSchema},

	"directory" + raisedSuffix: {writeDirectory, openDirectory},
	"replicas" + raisedSuffix:  {writeReplicas, openReplicas},
	"postgres" + raisedSuffix:  {writeSchema, openSchema},
	"archive" + raisedSuffix:   {func(t *testing.T, c Config) []byte { return writeBackup(t, c, false) }, openArchive},

	"directory" + yardSuffix: {writeDirectory, openDirectory},
	"postgres" + yardSuffix:  {writeSchema, openSchema},
	"archive" + yardSuffix:   {func(t *testing.T, c Config) []byte { return writeBackup(t, c, false) }, openArchive},
}

const (
	encryptedSuffix = "-encrypted"
	raisedSuffix    = "-raised" // the data has reader 2
)

// depotKeys name the two parts of the data. A restart lies between them.
var depotKeys = []string{"checkpoint", "log"}

func TestEachFormatOfEachReleaseIsOpenedAndContinued(t *testing.T) {
	patience := soon / 2 // a timer that begins anew is too late
	if *addRelease != "" {
		patience = 2 * soon
		t.Run("write", writeFormats)
	}
	files, _ := filepath.Glob("testdata/releases/*/*.txt")
	if len(files) < len(storedFormats) {
		t.Fatalf("got %d files, want one of each format", len(files))
	}
	for _, file := range files {
		release, name := filepath.Base(filepath.Dir(file)), strings.TrimSuffix(filepath.Base(file), ".txt")
		t.Run(release+"/"+name, func(t *testing.T) { continueRelease(t, file, patience, false) })
		if release != rowsRelease {
			t.Run(release+"/"+name+"/converted", func(t *testing.T) { continueRelease(t, file, patience, true) })
		}
	}
}

// rowsRelease is the first data with rows.
const rowsRelease = "format-3"

// continueRelease opens golden data, checks it and finishes its runs. If it converts, a restart with the least
// memory comes first.
func continueRelease(t *testing.T, file string, patience time.Duration, converts bool) {
	release, name := filepath.Base(filepath.Dir(file)), strings.TrimSuffix(filepath.Base(file), ".txt")
	if name != "directory"+yardSuffix && (converts || release == "24ee1d43" || release == rowsRelease) {
		fulltest.Slow(t, "opens one of many copies of the depot")
	}
	t.Parallel()
	golden, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	configs := storedFormats[name].open(t, depotConfig(t, name), golden)
	if converts {
		convertAll(t, configs)
		wantRows(t, configs)
	}
	servers := startAll(t, configs)
	for _, key := range depotKeys {
		d := depot{servers[0], key, patience}
		d.finishEntities()
		d.finishRuns()
		if release != "72538dc" { // it had no topics
			d.finishTopic()
		}
		if strings.HasSuffix(name, yardSuffix) {
			d.finishYard()
		}
	}
	endAll(t, servers...)
}

func writeFormats(t *testing.T) {
	dir := filepath.Join("testdata/releases", *addRelease)
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, format := range storedFormats {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if err := os.WriteFile(filepath.Join(dir, name+".txt"), format.write(t, depotConfig(t, name)), 0o644); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func depotConfig(t *testing.T, name string) Config {
	t.Helper()
	c := Config{App: depotApp(), Partitions: 2, Retention: ages}
	if strings.HasSuffix(name, raisedSuffix) {
		c = raised(c)
	}
	if strings.HasSuffix(name, yardSuffix) {
		c.App, c.Hooks = depotApp(yardParts()...), []string{"shop=stripe:" + hookFile(t, "old")}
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
func fillDepot(t *testing.T, configs []Config, take func(*runningServer) []byte) (golden []byte) {
	t.Helper()
	began := time.Now()
	for _, key := range depotKeys {
		servers := startAll(t, configs)
		d := depot{servers[0], key, soon}
		d.fill()
		if d.fillTopic(); len(configs[0].Hooks) > 0 {
			d.fillYard()
		}
		time.Sleep(3 * time.Second) // until the servers write no more
		if key == "log" {
			golden = take(servers[0])
		}
		endAll(t, servers...)
	}
	if time.Since(began) > soon-10*time.Second {
		t.Fatal("the writing was so slow that timers may have fired: repeat it")
	}
	return golden
}

// pack returns a directory as text.
func pack(t *testing.T, dir string) []byte {
	t.Helper()
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	if err := errors.Join(archive.AddFS(os.DirFS(dir)), archive.Close()); err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "ZIP", Bytes: packed.Bytes()})
}

// unpack returns a new directory with the files of pack.
func unpack(t *testing.T, text []byte) string {
	t.Helper()
	packed, _ := pem.Decode(text)
	archive, err := zip.NewReader(bytes.NewReader(packed.Bytes), int64(len(packed.Bytes)))
	dir := t.TempDir()
	if err == nil {
		err = os.CopyFS(dir, archive)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func writeDirectory(t *testing.T, c Config) []byte {
	c.DataDir = t.TempDir()
	return fillDepot(t, []Config{c}, func(*runningServer) []byte { return pack(t, c.DataDir) })
}

func openDirectory(t *testing.T, c Config, golden []byte) []Config {
	c.DataDir = unpack(t, golden)
	return []Config{c}
}

// replicasIn returns three replicas on new ports, with their data below a directory.
func replicasIn(t *testing.T, c Config, dir string) []Config {
	configs := replicaConfigs(t)
	for i := range configs {
		r := &configs[i]
		r.App, r.Frontends, r.Retention, r.DataDir = depotApp(), c.Frontends, c.Retention, filepath.Join(dir, strconv.Itoa(i+1))
	}
	return configs[:]
}

func writeReplicas(t *testing.T, c Config) []byte {
	dir := t.TempDir()
	return fillDepot(t, replicasIn(t, c, dir), func(*runningServer) []byte { return pack(t, dir) })
}

func openReplicas(t *testing.T, c Config, golden []byte) []Config {
	return replicasIn(t, c, unpack(t, golden))
}

func writeSchema(t *testing.T, c Config) []byte {
	db := database.ForTest(t)
	c.Cluster, c.Groups = db.URL(), 2
	return fillDepot(t, []Config{c}, func(*runningServer) []byte {
		dump, err := db.Dump("holdfast")
		if err != nil {
			t.Fatal(err)
		}
		return dump
	})
}

func openSchema(t *testing.T, c Config, golden []byte) []Config {
	fulltest.Slow(t, "starts a real database")
	c.Cluster = database.ForTest(t).URL()
	conn, err := pgx.Connect(t.Context(), c.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	// Another program may have the ports of the node in the dump.
	gone := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(gone.Close)
	_, restored := conn.Exec(t.Context(), string(golden))
	_, moved := conn.Exec(t.Context(), "UPDATE holdfast.node SET address = $1, url = $2", gone.Listener.Addr().String(), gone.URL)
	if err := errors.Join(restored, moved); err != nil {
		t.Fatal(err)
	}
	return []Config{c}
}

func writeExport(t *testing.T, c Config) []byte {
	c.Cluster, c.Groups = database.ForTest(t).URL(), 2
	fillDepot(t, []Config{c}, func(*runningServer) []byte { return nil })
	export := Transfer{Export: true, Cluster: c.Cluster, DataDir: t.TempDir(), EncryptionKeys: c.EncryptionKeys}
	if err := export.Run(t.Context(), c.App, io.Discard, io.Discard); err != nil {
		t.Fatal(err)
	}
	return pack(t, export.DataDir)
}

// writeBackup returns an archive or a follower.
func writeBackup(t *testing.T, c Config, follow bool) []byte {
	c.DataDir = t.TempDir()
	return fillDepot(t, []Config{c}, func(s *runningServer) []byte {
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
		return pack(t, to)
	})
}

func openArchive(t *testing.T, c Config, golden []byte) []Config {
	restore := backup.Restore{From: backup.Location{Name: unpack(t, golden)}, Dir: t.TempDir()}
	if _, err := restore.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.DataDir = restore.Dir
	return []Config{c}
}
