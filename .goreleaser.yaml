# The files of a release. docs/releasing.md says how to make one.
version: 2
project_name: holdfast

before:
  hooks:
    # The platforms and programs are those of the builds below. The file cannot be in dist/, which has to be empty.
    - go run ./deploy/licences -o LICENSES.txt -platforms 'linux_amd64 linux_arm64 darwin_amd64 darwin_arm64' ./cmd/holdfast

builds:
  - main: ./cmd/holdfast
    env: [CGO_ENABLED=0, GOWORK=off]
    flags: [-trimpath]
    ldflags: ["-s -w -X github.com/holdfast-io/holdfast/server.release=v{{ .Version }}"]
    mod_timestamp: "{{ .CommitTimestamp }}"
    goos: [linux, darwin]
    goarch: [amd64, arm64]

archives:
  - name_template: "holdfast_{{ .Os }}_{{ .Arch }}"
    files: [LICENSE, LICENSES.txt, README.md, CHANGELOG.md, SECURITY.md]

checksum:
  name_template: checksums.txt

sboms:
  - artifacts: archive

nfpms:
  - formats: [deb]
    file_name_template: "holdfast_{{ .Arch }}"
    description: Durable entities and workflows
    homepage: https://github.com/holdfast-io/holdfast
    maintainer: The Holdfast authors <holdfast-io@users.noreply.github.com>
    license: Apache-2.0
    section: database
    contents:
      - {src: deploy/debian/holdfast.service, dst: /usr/lib/systemd/system/holdfast.service}
      - {src: deploy/debian/default, dst: /usr/share/holdfast/default}
      - {src: LICENSE, dst: /usr/share/doc/holdfast/copyright}
      - {src: LICENSES.txt, dst: /usr/share/doc/holdfast/LICENSES.txt}
    scripts:
      postinstall: deploy/debian/postinst
      preremove: deploy/debian/prerm

dockers:
  - goarch: amd64
    dockerfile: deploy/Dockerfile
    extra_files: [LICENSES.txt]
    use: buildx
    build_flag_templates: [--platform=linux/amd64]
    image_templates: ["ghcr.io/holdfast-io/holdfast:{{ .Version }}-amd64"]
  - goarch: arm64
    dockerfile: deploy/Dockerfile
    extra_files: [LICENSES.txt]
    use: buildx
    build_flag_templates: [--platform=linux/arm64]
    image_templates: ["ghcr.io/holdfast-io/holdfast:{{ .Version }}-arm64"]

docker_manifests:
  - name_template: "ghcr.io/holdfast-io/holdfast:{{ .Version }}"
    image_templates:
      - "ghcr.io/holdfast-io/holdfast:{{ .Version }}-amd64"
      - "ghcr.io/holdfast-io/holdfast:{{ .Version }}-arm64"

brews:
  - repository: {owner: holdfast-io, name: homebrew-tap, token: "{{ .Env.TAP_TOKEN }}"}
    directory: Formula
    description: Durable entities and workflows
    homepage: https://github.com/holdfast-io/holdfast
    license: Apache-2.0
    extra_install: doc.install "LICENSES.txt"
    test: system bin/"holdfast", "version"

release:
  github: {owner: holdfast-io, name: holdfast}
  extra_files:
    - glob: deploy/install.sh
