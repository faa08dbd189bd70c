//go:build integration && linux

package guest

// This file builds images without Docker. It follows the last stage of each Dockerfile, and takes the files of
// earlier stages from this machine.

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// These images stand in for those of a user, and for the sandbox of Kubernetes.
const (
	pauseDockerfile = "FROM scratch\nCOPY pause /\n" + `ENTRYPOINT ["/bin/sleep", "infinity"]`
	cartDockerfile  = "FROM scratch\nCOPY cart /\nUSER 1000\n" + `ENTRYPOINT ["/cart"]`
	bankDockerfile  = "FROM scratch\nCOPY node /\nCOPY bank /bank\nUSER 1000\nWORKDIR /bank\n" + `ENTRYPOINT ["/bin/node"]`
)

// writeImages writes an OCI archive. The image shop:1 is that of a new project, and shop:2 has the same program in the
// image of a release.
func writeImages(t *testing.T, path string) {
	project := read(t, checkout("internal/cli/scaffold/templates/go/Dockerfile"))
	release := read(t, checkout("deploy/Dockerfile"))
	sources := map[string]string{
		"/etc/ssl/certs/ca-certificates.crt":  built("secrets/cert.pem"),
		"/usr/share/zoneinfo":                 "/usr/share/zoneinfo",
		"/usr/local/go/lib/time/zoneinfo.zip": built("zoneinfo.zip"),
		"/empty":                              t.TempDir(),
		"/src/image/program":                  built("shop"),
		"LICENSES.txt*":                       built("LICENSES.txt"),
	}
	for _, name := range []string{"pause", "cart", "node", "bank"} {
		sources[name] = built(name)
	}

	file, err := os.Create(path)
	must(t, err)
	defer file.Close()
	a := &archive{t: t, tar: tar.NewWriter(file), sources: sources}
	a.addImage("docker.io/library/pause:1", pauseDockerfile)
	a.addImage("docker.io/library/cart:1", cartDockerfile)
	a.addImage("docker.io/library/bank:1", bankDockerfile)
	a.addImage("docker.io/library/shop:1", project)
	sources["holdfast"] = built("shop")
	a.addImage("docker.io/library/shop:2", release)
	sources["holdfast"] = built("package/usr/bin/holdfast")
	a.addImage(publishedImage(t), release)

	a.addFile("oci-layout", a.encode(object{"imageLayoutVersion": "1.0.0"}))
	a.addFile("index.json", a.encode(object{"schemaVersion": 2, "manifests": a.manifests}))
	must(t, a.tar.Close())
}

// publishedImage returns the name of the image with the command.
func publishedImage(t *testing.T) string {
	return regexp.MustCompile(`(?m)^image: (\S+)`).FindStringSubmatch(read(t, checkout("deploy/helm/holdfast/values.yaml")))[1]
}

type object = map[string]any

type archive struct {
	t         *testing.T
	tar       *tar.Writer
	sources   map[string]string // the path on this machine for each source of a COPY
	manifests []object
}

func (a *archive) encode(value any) []byte {
	encoded, err := json.Marshal(value)
	must(a.t, err)
	return encoded
}

func (a *archive) addFile(name string, content []byte) {
	must(a.t, a.tar.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(content))}))
	_, err := a.tar.Write(content)
	must(a.t, err)
}

// addBlob returns the blob's descriptor.
func (a *archive) addBlob(kind string, content []byte) object {
	sum := fmt.Sprintf("%x", sha256.Sum256(content))
	a.addFile("blobs/sha256/"+sum, content)
	return object{"mediaType": "application/vnd.oci.image." + kind, "digest": "sha256:" + sum, "size": len(content)}
}

// addImage adds an image with one layer, which is not compressed.
func (a *archive) addImage(name, dockerfile string) {
	_, stage, found := strings.Cut(dockerfile, "FROM scratch\n")
	if !found {
		a.t.Fatalf("the last stage of %s does not begin with FROM scratch", name)
	}

	var content bytes.Buffer
	files := tar.NewWriter(&content)
	config := object{}
	var environment []string
	for line := range strings.Lines(stage) {
		switch instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " "); instruction {
		case "", "#", "EXPOSE":
		case "COPY":
			a.copy(files, strings.Fields(rest))
		case "ENV":
			environment = append(environment, rest)
		case "USER":
			config["User"] = rest
		case "WORKDIR":
			config["WorkingDir"] = rest
		case "VOLUME":
			config["Volumes"] = object{rest: object{}}
		case "ENTRYPOINT":
			config["Entrypoint"] = json.RawMessage(rest)
		case "CMD":
			config["Cmd"] = json.RawMessage(rest)
		default:
			a.t.Fatalf("the Dockerfile of %s has the instruction %s: add it to addImage", name, instruction)
		}
	}
	config["Env"] = environment
	must(a.t, files.Close())

	layer := a.addBlob("layer.v1.tar", content.Bytes())
	described := a.addBlob("config.v1+json", a.encode(object{
		"architecture": "amd64", "os": "linux", "config": config, "rootfs": object{"type": "layers", "diff_ids": []any{layer["digest"]}},
	}))
	manifest := a.addBlob("manifest.v1+json", a.encode(object{"schemaVersion": 2, "config": described, "layers": []object{layer}}))
	manifest["annotations"] = object{"io.containerd.image.name": name}
	a.manifests = append(a.manifests, manifest)
}

// copy carries out a COPY. The user of --chown also stands for the group.
func (a *archive) copy(layer *tar.Writer, words []string) {
	owner := 0
	target := words[len(words)-1]
	for _, word := range words[:len(words)-1] {
		if value, ok := strings.CutPrefix(word, "--chown="); ok {
			user, _, _ := strings.Cut(value, ":")
			var err error
			owner, err = strconv.Atoi(user)
			must(a.t, err)
		}
		if strings.HasPrefix(word, "--") {
			continue
		}

		source, known := a.sources[word]
		if !known {
			a.t.Fatalf("a Dockerfile copies %s: add it to writeImages", word)
		}
		info, err := os.Stat(source)
		must(a.t, err)
		to := target
		if !info.IsDir() && strings.HasSuffix(target, "/") {
			to += strings.TrimSuffix(path.Base(word), "*")
		}
		must(a.t, filepath.Walk(source, func(file string, info fs.FileInfo, err error) error {
			if err != nil {
				return err
			}
			return addEntry(layer, path.Join(".", to, strings.TrimPrefix(file, source)), file, info, owner)
		}))
	}
}

func addEntry(layer *tar.Writer, name, file string, info fs.FileInfo, owner int) error {
	// The modes are those of a build with the usual umask.
	header := &tar.Header{Name: name, Uid: owner, Gid: owner, Mode: 0o644}
	if info.Mode()&0o100 != 0 {
		header.Mode = 0o755
	}

	var content []byte
	var err error
	switch {
	case info.IsDir():
		header.Typeflag = tar.TypeDir
	case info.Mode()&fs.ModeSymlink != 0:
		header.Typeflag = tar.TypeSymlink
		header.Linkname, err = os.Readlink(file)
	default:
		content, err = os.ReadFile(file)
		header.Size = int64(len(content))
	}
	if err != nil {
		return err
	}

	if err := layer.WriteHeader(header); err != nil {
		return err
	}
	_, err = layer.Write(content)
	return err
}
