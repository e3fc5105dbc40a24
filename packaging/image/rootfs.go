package main

import (
	"archive/tar"
	"bytes"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// The scheduler's user. Volumes belong to this ID, so it must never change. It is that of distroless images.
const (
	uid  = 65532
	home = "/var/lib/perigee"
)

var owner = fmt.Sprintf("%d:%d", uid, uid)

// entry is a file, or a directory if its name ends with a slash.
type entry struct {
	name    string
	mode    int64
	uid     int
	source  string // path of a file to copy, or
	content []byte
}

// entries lists the image's files. It needs no time zones, because perigee embeds them.
func entries(o options) []entry {
	programs := filepath.Join(o.stage, "linux-"+o.arch)
	return []entry{
		{name: "etc/", mode: 0o755},
		{name: "etc/group", mode: 0o644, content: fmt.Appendf(nil, "root:x:0:\nperigee:x:%d:\n", uid)},
		{name: "etc/passwd", mode: 0o644,
			content: fmt.Appendf(nil, "root:x:0:0::/:\nperigee:x:%s::%s:\n", owner, home)},
		{name: "etc/perigee/", mode: 0o755},
		{name: "etc/perigee/perigee.yaml", mode: 0o644, source: "packaging/perigee.yaml"},
		{name: "etc/ssl/", mode: 0o755},
		{name: "etc/ssl/certs/", mode: 0o755},
		{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, content: rootCertificates()},
		{name: "licenses.gz", mode: 0o644, source: filepath.Join(o.stage, "common/licenses.gz")},
		{name: "tmp/", mode: 0o1777},
		{name: "usr/", mode: 0o755},
		{name: "usr/bin/", mode: 0o755},
		{name: "usr/bin/perigee", mode: 0o755, source: filepath.Join(programs, "perigee")},
		{name: "usr/bin/perigee-executor", mode: 0o755, source: filepath.Join(programs, "perigee-executor")},
		{name: "var/", mode: 0o755},
		{name: "var/lib/", mode: 0o755},
		{name: "var/lib/perigee/", mode: 0o750, uid: uid},
		{name: "var/log/", mode: 0o755},
		{name: "var/log/perigee/", mode: 0o750, uid: uid},
	}
}

// rootCertificates returns Mozilla's root certificates in the version that go.mod pins.
func rootCertificates() (text []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil { // a PEM file cannot express constraints
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}

// rootFS returns the image's only layer as a tar archive.
func rootFS(o options) (_ []byte, err error) {
	var buf bytes.Buffer
	w := tar.NewWriter(&buf)
	for _, e := range entries(o) {
		if e.source != "" {
			e.content, err = os.ReadFile(e.source)
			if err != nil {
				return nil, err
			}
		}
		if err := w.WriteHeader(&tar.Header{
			Name: e.name, Mode: e.mode, Uid: e.uid, Gid: e.uid, Size: int64(len(e.content)), ModTime: o.created,
		}); err != nil {
			return nil, err
		}
		if _, err := w.Write(e.content); err != nil {
			return nil, err
		}
	}
	err = w.Close()
	return buf.Bytes(), err
}
