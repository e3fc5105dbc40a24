// Package buildname tells which build of a program a spec runs. Specs have no field for that, so it reads what users
// write anyway: the names of artifacts and images, and the usual labels and variables.
package buildname

import (
	"cmp"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
)

const (
	minHash   = 7  // digits of Git's shortest default abbreviation
	maxHash   = 64 // digits of SHA-256
	shortHash = 12 // digits that a name shows
	maxName   = 80 // characters
	maxTerms  = 32
)

// Build identifies the code of a spec. It has nothing that is masked for viewers.
type Build struct {
	Name  string   // for lists; "" if nothing identifies it
	Terms []string // for searches: all candidates for the name, unabridged
}

// versionKeys are the labels and variables that name a build, in upper case and without separators.
var versionKeys = []string{
	"BUILD", "VERSION", "APPVERSION", "RELEASE", "REVISION", "COMMIT", "GITCOMMIT", "GITHASH", "GITSHA",
}

// Of returns the build of a spec.
func Of(spec api.Spec) Build {
	spec = spec.WithoutFileContents().WithoutSecrets()
	var packages, pinned, commandHashes []string
	declared := versionsIn(spec.Labels)
	for _, program := range spec.Programs() {
		for _, a := range program.Artifacts {
			packages = append(packages, artifactName(a))
			pinned = append(pinned, withDigest(artifactName(a), a.SHA256))
		}
		if image, digest, _ := strings.Cut(program.Image, "@sha256:"); image != "" {
			packages = append(packages, path.Base(image))
			pinned = append(pinned, withDigest(path.Base(image), digest))
		}
		declared = append(declared, versionsIn(program.Env)...)
		commandHashes = append(commandHashes, Hashes(program.Command+" "+strings.Join(program.Args, " "))...)
	}
	var b Build
	for _, term := range slices.Concat(
		filter(packages, hasHash), filter(declared, hasHash), declared, pinned, filter(commandHashes, hasLetter)) {
		b = b.With(term)
	}
	return b
}

// With returns the build with another term, such as a commit. The first term becomes its name.
func (b Build) With(term string) Build {
	if term == "" || len(b.Terms) == maxTerms || slices.Contains(b.Terms, term) {
		return b
	}
	return Build{Name: cmp.Or(b.Name, abridge(term)), Terms: append(slices.Clip(b.Terms), term)}
}

// CommitOf returns the commit that a deploy's notes name, or "": in the link "commit", or in parentheses at the end of
// the message.
func CommitOf(links map[string]string, message string) string {
	if hashes := Hashes(links["commit"]); len(hashes) > 0 {
		return hashes[len(hashes)-1]
	}
	last := message[strings.LastIndexByte(message, '(')+1:]
	if hash, ok := strings.CutSuffix(last, ")"); ok && IsHash(hash) {
		return hash
	}
	return ""
}

// IsHash reports whether a word could be a Git hash.
func IsHash(word string) bool {
	return len(word) >= minHash && len(word) <= maxHash && strings.Trim(word, "0123456789abcdef") == ""
}

// Hashes returns the words of a text that could be Git hashes.
func Hashes(text string) []string { return filter(strings.FieldsFunc(text, isSeparator), IsHash) }

// Abbreviates reports whether a text has a short form of a hash.
func Abbreviates(text, hash string) bool {
	if len(hash) < minHash || !strings.Contains(text, hash[:minHash]) || !IsHash(hash) {
		return false
	}
	return slices.ContainsFunc(Hashes(text), func(short string) bool { return strings.HasPrefix(hash, short) })
}

func isSeparator(r rune) bool    { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
func hasHash(text string) bool   { return len(Hashes(text)) > 0 }
func hasLetter(text string) bool { return strings.ContainsFunc(text, unicode.IsLetter) }

// hasVersion reports whether a text has a hash, or a word such as 812 or v2.
func hasVersion(text string) bool {
	return slices.ContainsFunc(strings.FieldsFunc(text, isSeparator), func(word string) bool {
		return IsHash(word) || word != "v" && !hasLetter(strings.TrimPrefix(word, "v"))
	})
}

func filter(all []string, keep func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(all), func(text string) bool { return !keep(text) })
}

func versionsIn(values map[string]string) (versions []string) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		bare := strings.ToUpper(strings.Join(strings.FieldsFunc(key, isSeparator), ""))
		if slices.Contains(versionKeys, bare) && !strings.Contains(values[key], secret.Marker) {
			versions = append(versions, values[key])
		}
	}
	return versions
}

// artifactName returns the file in an artifact's URI, after the directory that has its version, if one does.
func artifactName(a api.Artifact) string {
	u, err := url.Parse(strings.TrimSuffix(a.URI, secret.Marker))
	if err != nil {
		return a.Name
	}
	dir, file := path.Split(u.Path)
	file = cmp.Or(file, a.Name)
	if hashes := Hashes(dir); len(hashes) > 0 && !hasHash(file) {
		return hashes[len(hashes)-1] + "/" + file
	}
	if parent := path.Base(dir); hasVersion(parent) && !hasVersion(file) {
		return parent + "/" + file
	}
	return file
}

// withDigest adds the digest to a name that is the same for all builds, such as app:latest.
func withDigest(name, digest string) string {
	if digest == "" || hasVersion(name) {
		return name
	}
	return name + "@" + strings.ToLower(digest)
}

// abridge keeps the end of a long name, where versions stand.
func abridge(name string) string {
	if runes := []rune(name); len(runes) > maxName+maxHash {
		name = string(runes[len(runes)-maxName-maxHash:])
	}
	for _, hash := range filter(Hashes(name), hasLetter) { // a timestamp needs all its digits
		name = strings.Replace(name, hash, hash[:min(len(hash), shortHash)], 1)
	}
	if runes := []rune(name); len(runes) > maxName {
		return "…" + string(runes[len(runes)-maxName+1:])
	}
	return name
}
