package scaffold

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const (
	// A directory within these limits goes into the spec, with room to grow. A larger one becomes an archive.
	maxInlineFiles, maxInlineBytes = 30, 48 << 10
	// Beyond these, it is probably not one program's directory.
	maxFiles, maxBytes = 50_000, 1 << 30
	// maxKeyBytes is how much of each file is searched for a private key.
	maxKeyBytes = 16 << 10
	// sitePrefix keeps the files of a static site apart from the rest of the sandbox.
	sitePrefix = "www/"
)

var (
	// excluded matches the names of files that often hold secrets or caches. Upper case matters only to tar.
	excluded = []string{".*", "*.env", "*.env.bak", "*.pem", "*.key", "*.p12", "*.pfx", "id_rsa*", "id_dsa*",
		"id_ecdsa*", "id_ed25519*", "credentials.json", "__pycache__", "*.PEM", "*.KEY"}
	// reserved matches the paths that the executor uses in the sandbox.
	reserved = []string{"tmp", "logs", "stdout", "stderr", "stdout.*", "stderr.*"}
	// privateKey matches a key in PEM format, also in a JSON string, but not source code that only has the header.
	privateKey = lazyregexp.New(`-----BEGIN [A-Z ]*PRIVATE KEY-----(\s|\\[rn])+([A-Za-z0-9+/]{40}|Proc-Type)`)
)

type file struct {
	Name, From   string // in the sandbox, and on this machine
	IsExecutable bool
}

func (d *draft) describeDirectory(ctx context.Context, dir string, ask func() string) error {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	d.nameAfter(filepath.Base(abs))
	size, err := d.listFiles(ctx, dir)
	if err != nil {
		return err
	}
	if d.Command == "" {
		kind := d.Kind
		d.findCommand()
		if d.indexOf("Dockerfile") >= 0 && d.Ports == nil && d.Prefix == "" {
			*d = draft{Result: Result{Job: d.Job, Kind: kind}}
			return d.describeDockerfile(filepath.Join(dir, "Dockerfile"))
		}
	}
	if d.Command == "" && ask != nil {
		d.Command = ask()
	} else if d.Command == "" {
		d.guessCommand()
	}
	if d.Command == "" {
		return fmt.Errorf("which command starts the program in %s? Pass it with --command, "+
			"such as --command './serve --port $PORT'", dir)
	}
	if d.indexOf("Dockerfile") >= 0 {
		d.warnf("the Dockerfile is not used: to run its image, pass it to `perigee init`")
	}
	d.installDependencies()
	looksLikeVariable := func(f file) bool { return strings.Contains(f.Name, "${") } // not valid in a job file's keys
	if len(d.Files) > maxInlineFiles || size > maxInlineBytes || slices.ContainsFunc(d.Files, looksLikeVariable) {
		d.Archive = path.Base(d.Job) + ".tar.gz"
		d.Artifact, d.Repack = fileURI(d.Archive), d.tarCommand(dir)
	}
	return nil
}

// listFiles fills in d.Files, and returns their total size.
func (d *draft) listFiles(ctx context.Context, dir string) (size int64, err error) {
	ignored, err := ignoredFiles(ctx, dir)
	if err != nil {
		return 0, err
	}
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if ignored[name] || matchesAny(excluded, strings.ToLower(entry.Name())) || matchesAny(reserved, name) ||
			entry.Type()&^fs.ModeDir != 0 || !entry.IsDir() && hasPrivateKey(filepath.Join(dir, name)) {
			d.Skipped = append(d.Skipped, name)
			if entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		info, err := entry.Info()
		if err != nil || entry.IsDir() {
			return err
		}
		d.Files = append(d.Files, file{name, filepath.Join(dir, name), info.Mode()&0o100 != 0})
		if size += info.Size(); size > maxBytes || len(d.Files) > maxFiles {
			return fmt.Errorf("%s has more than %d files or %d GiB: pass the directory of one program, or an image",
				dir, maxFiles, maxBytes>>30)
		}
		return nil
	})
	if len(d.Skipped) > 0 {
		d.warnf("left out ignored and hidden files, keys, caches, links and reserved names: %s", summarize(d.Skipped))
	}
	return size, err
}

func hasPrivateKey(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false // validating or packing reports an unreadable file
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, maxKeyBytes))
	return privateKey().Match(head)
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, name) // the patterns are valid
		return ok
	})
}

// pack writes the files as a compressed archive.
func (d *draft) pack(w io.Writer) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, f := range d.Files {
		f.Name = d.Prefix + f.Name
		if err := f.addTo(archive); err != nil {
			return fmt.Errorf("pack %s: %w", f.From, err)
		}
	}
	return cmp.Or(archive.Close(), compressed.Close())
}

func (f file) addTo(archive *tar.Writer) error {
	in, err := os.Open(f.From)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	header := &tar.Header{Name: f.Name, Size: info.Size(), Mode: int64(info.Mode().Perm()), ModTime: info.ModTime()}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err = io.Copy(archive, in)
	return err
}

// tarCommand returns the equivalent of pack for the user's shell.
func (d *draft) tarCommand(dir string) string {
	words := []string{"tar -czf", d.Archive, "-C", quoteShell(dir)}
	for _, pattern := range excluded {
		words = append(words, "--exclude="+quoteShell(pattern))
	}
	for _, name := range d.Skipped { // those at the top are simply not listed below
		if strings.Contains(name, "/") && !matchesAny(excluded, path.Base(name)) {
			words = append(words, "--exclude="+quoteShell(name))
		}
	}
	if d.Prefix != "" {
		words = append(words, "--transform="+quoteShell("s,^,"+d.Prefix+","))
	}
	words = append(words, "--")
	for _, f := range d.Files {
		top, _, _ := strings.Cut(f.Name, "/")
		words = append(words, quoteShell(top))
	}
	return strings.ReplaceAll(strings.Join(slices.Compact(words), " "), "\n", "\n#   ")
}
