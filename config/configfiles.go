package config

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// isConfigFile reports whether p is an entry of a job's files.
func (p *fieldPath) isConfigFile() bool {
	return p != nil && p.item == 0 && p.parent != nil && p.parent.name == "files" && p.parent.parent.isJob()
}

// isFileContent reports whether the value is the text of a file, in which ${NAME} belongs to the program that reads it.
func (p *fieldPath) isFileContent() bool {
	return p.isConfigFile() || p != nil && p.name == "content" && p.parent.isConfigFile()
}

// inlineFile replaces from, in an expanded entry of files, with the bytes of the file that it names. They are not
// converted in any way, and variables in them are not expanded.
func (b *builder) inlineFile(entry *strict.Node, p *fieldPath) *strict.Node {
	from := field(entry, "from")
	if from == nil || !from.Scalar() || b.reported[from.At] {
		return entry
	}
	entry = without(entry, "from")
	at := p.field("from").String()
	if field(entry, "content") != nil || field(entry, "base64") != nil {
		b.fail(from.At, at, "contradicts the content that the file has already: leave out one of them")
		return entry
	}
	path := filepath.FromSlash(from.Text)
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(from.At.File), path)
	}
	data, err := b.readConfigFile(path, from.At.File)
	if err != nil {
		b.fail(from.At, at, "%v", err)
		return entry
	}
	if info, err := os.Stat(path); err == nil && info.Mode()&0o100 != 0 && field(entry, "mode") == nil {
		entry = entry.With("mode", &strict.Node{Kind: strict.String, Text: "755", At: from.At})
	}
	name, text := "content", string(data)
	if !utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0 {
		name, text = "base64", base64.StdEncoding.EncodeToString(data)
	}
	b.budget.charge(len(text))
	return entry.With(name, &strict.Node{Kind: strict.String, Text: text, At: from.At})
}

// readConfigFile reads a file that a job file or template names.
func (b *builder) readConfigFile(path, jobFile string) ([]byte, error) {
	b.visited += fileCost
	abs, allowed := b.resolve(path)
	if !allowed {
		return nil, fmt.Errorf("%s %s", path, msgOutsideRoot)
	}
	if err := checkRegular(path); err != nil {
		hint := b.suggestPath(path, jobFile)
		if b.opts.root != "" {
			hint += ", and must be below the repository's `directory`"
		}
		return nil, fmt.Errorf("%s cannot be read: %s%s", path, fileErrorText(err), hint)
	}
	data, err := readFile(path)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s cannot be read: %s", path, fileErrorText(err))
	case len(data) > api.MaxConfigFile:
		b.budget.charge(len(data))
		return nil, fmt.Errorf("%s is larger than %s: make it an artifact", path, api.Bytes(api.MaxConfigFile))
	}
	b.inlined[abs] = true
	return data, nil
}
