package scaffold

import (
	"archive/zip"
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
)

func (d *draft) describePEX(name string) error {
	info, err := readPEX(name)
	if err != nil {
		return fmt.Errorf("%s is not a PEX file (%w): for other programs, pass their directory", name, err)
	}
	base := filepath.Base(name)
	if info.EntryPoint == "" && info.Script == "" && d.Command == "" {
		return fmt.Errorf("%s has no entry point: pass --command './%s -m MODULE'", name, base)
	}
	d.nameAfter(strings.TrimSuffix(base, ".pex"))
	d.Artifact, d.Command = fileURI(name), cmp.Or(d.Command, quoteShell("./"+base))
	d.IsSlowPEX = !info.IsVenv
	return nil
}

// pexMetadata is the part of the file PEX-INFO that matters here.
type pexMetadata struct {
	EntryPoint string `json:"entry_point"`
	Script     string `json:"script"`
	IsVenv     bool   `json:"venv"`
}

func readPEX(name string) (info pexMetadata, err error) {
	archive, err := zip.OpenReader(name)
	if err != nil {
		return info, err
	}
	defer archive.Close()
	text, err := fs.ReadFile(archive, "PEX-INFO")
	if err != nil {
		return info, err
	}
	err = json.Unmarshal(text, &info)
	return info, err
}
