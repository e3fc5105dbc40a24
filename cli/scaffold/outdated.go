package scaffold

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// The comments by which job files from Write are recognized. Those of earlier releases have them too.
const (
	headerComment = "# All fields are in the manual, which each scheduler serves"
	filesComment  = "# Each deploy reads these files and sends them along"
)

var (
	// fileEntry matches an entry of files, also in a comment, in groups for its name and its path.
	fileEntry = lazyregexp.New(`(?m)^[ #]+(".*"|\S.*): \{from: ("(?:[^"\\]|\\.)*"|[^,}]+)`)
	// repackComment matches the command that packs a directory, in groups for the archive and the directory.
	repackComment = lazyregexp.New(`(?m)^#   tar -czf (\S+) -C ('[^']*'|\S+) `)
)

// Outdated returns a warning if a job file that Write wrote for a directory lacks files that the directory has now, or
// if its archive is older than they are. It returns "" for any other file. The files are not sent unasked, since
// nobody has checked them for secrets.
func Outdated(ctx context.Context, jobFile string) string {
	text := readRegular(jobFile)
	if m := repackComment().FindStringSubmatch(text); m != nil {
		return outdatedArchive(ctx, jobFile, m[1], strings.Trim(m[2], "'"))
	}
	if strings.Contains(text, filesComment) {
		return unlistedFiles(ctx, jobFile, text)
	}
	return ""
}

func unlistedFiles(ctx context.Context, jobFile, text string) string {
	entries := fileEntry().FindAllStringSubmatch(text, -1)
	if len(entries) == 0 {
		return ""
	}
	listed := map[string]bool{}
	for _, entry := range entries {
		listed[besideJobFile(jobFile, unquoteYAML(entry[2]))] = true
	}
	name, from := unquoteYAML(entries[0][1]), unquoteYAML(entries[0][2])
	dir, prefix, ok := sourceDirectory(name, from)
	if !ok {
		return ""
	}
	var lines []string
	for _, f := range sourceFiles(ctx, besideJobFile(jobFile, dir)) {
		if !listed[f.From] && !isWrittenByInit(f.From) {
			lines = append(lines,
				fmt.Sprintf("%s: {from: %s}", quoteYAML(prefix+f.Name), quoteYAML(filepath.Join(dir, f.Name))))
		}
	}
	if len(lines) == 0 {
		return ""
	}
	return fmt.Sprintf("%s does not list new files, so tasks will not have them. Add them to its files, "+
		"or as comments to leave them out: %s", jobFile, summarize(lines))
}

// sourceDirectory returns the directory and the prefix from which Write made an entry of files.
func sourceDirectory(name, from string) (dir, prefix string, ok bool) {
	for _, prefix := range []string{"", sitePrefix} {
		if dir, ok := strings.CutSuffix("./"+from, "/"+strings.TrimPrefix(name, prefix)); ok {
			return strings.TrimPrefix(dir, "./"), prefix, true
		}
	}
	return "", "", false
}

func outdatedArchive(ctx context.Context, jobFile, archive, dir string) string {
	archive = besideJobFile(jobFile, archive)
	packed, err := os.Stat(archive)
	if err != nil {
		return ""
	}
	var changed []string
	for _, f := range sourceFiles(ctx, besideJobFile(jobFile, dir)) {
		info, err := os.Stat(f.From)
		if err == nil && info.ModTime().After(packed.ModTime()) && !isWrittenByInit(f.From) {
			changed = append(changed, f.Name)
		}
	}
	if len(changed) == 0 {
		return ""
	}
	return fmt.Sprintf("%s is older than %s: pack it again, with the command in %s",
		archive, summarize(changed), jobFile)
}

// sourceFiles returns the files that Write would take from a directory, or none if it cannot be read.
func sourceFiles(ctx context.Context, dir string) []file {
	var d draft
	if _, err := d.listFiles(ctx, dir); err != nil {
		return nil
	}
	return d.Files
}

func isWrittenByInit(name string) bool {
	if filepath.Ext(name) != ".yaml" {
		return false
	}
	text := readRegular(name)
	return strings.Contains(text, headerComment) || strings.Contains(text, filesComment)
}

// readRegular returns the text of a regular file, and otherwise "". Reading a pipe would consume it.
func readRegular(name string) string {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	text, _ := os.ReadFile(name) // loading the job file reports errors
	return string(text)
}

func besideJobFile(jobFile, name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(filepath.Dir(jobFile), name)
}

func unquoteYAML(scalar string) string {
	if text, err := strconv.Unquote(scalar); err == nil {
		return text
	}
	return scalar
}
