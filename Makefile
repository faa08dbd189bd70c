# "make release" builds the archives of a release and their checksums in dist/, with Go alone.
# GoReleaser also builds the packages and images: see docs/releasing.md.
# Without VERSION, Go names the build after its tag or, by a pseudo-version, after its commit. "holdfast new" requires that version.
VERSION ?=
PLATFORMS ?= linux_amd64 linux_arm64 darwin_amd64 darwin_arm64

.PHONY: release
release:
	rm -rf dist
	mkdir dist
	go run ./deploy/licences -o dist/LICENSES.txt -platforms '$(PLATFORMS)' ./cmd/holdfast
	set -e; for platform in $(PLATFORMS); do \
		CGO_ENABLED=0 GOWORK=off GOOS=$${platform%_*} GOARCH=$${platform#*_} go build -trimpath -buildvcs=auto -o dist/$$platform/holdfast \
			-ldflags '-s -w -X github.com/holdfast-io/holdfast/server.release=$(VERSION)' ./cmd/holdfast; \
		tar -czf dist/holdfast_$$platform.tar.gz LICENSE README.md CHANGELOG.md SECURITY.md -C dist LICENSES.txt -C $$platform holdfast; \
	done
	cd dist && $$(command -v sha256sum || echo shasum -a 256) *.tar.gz >checksums.txt

# "make site" builds the manual as a site in dist/site, with Python 3.11 and npm. A broken link fails it.
# SITE_URL is the address at which the site will be published.
SITE_URL ?=

.PHONY: site
site:
	npm ci --silent --no-audit --no-fund --ignore-scripts --prefix docs/site
	python=$$(.ci/venv docs/site/requirements.txt) && "$$python/python" -B docs/site/build.py --url '$(SITE_URL)'
