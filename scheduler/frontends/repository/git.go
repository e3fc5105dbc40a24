package repository

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// git runs Git for one repository, within limits. Its directory is temporary: whatever a server sends, the next check
// does not depend on it.
type git struct {
	url, ref    string
	login       login
	knownHosts  string
	dir         string
	maxDownload int64 // maximum size of one download, in bytes
	timeout     time.Duration
	maxFiles    int    // in a commit: maxListed, except in tests
	maxObject   int    // in bytes: maxAllocation, except in tests
	remoteRef   string // full name of ref at the server, set by resolveTip
	format      string // the repository's hash function, set by resolveTip
}

// newGit prepares git for a repository. dir is a temporary directory, which the caller removes.
func (o *Options) newGit(r *config.Repository, dir string) (*git, error) {
	g := &git{url: r.URL, ref: r.Ref, knownHosts: r.KnownHosts, dir: filepath.Join(dir, "git"),
		maxDownload: o.Size, timeout: o.Timeout, maxFiles: maxListed, maxObject: maxAllocation}
	if r.Login == "" {
		return g, nil
	}
	text, err := o.Secret(r.Login)
	if err == nil {
		g.login, err = newLogin(r.URL, r.Login, text, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("the credentials in %s: %w", r.Login, err)
	}
	return g, nil
}

// Probe resolves a repository's ref with its credentials, checks that its directory exists, and returns the commit ID.
// Of the options, it needs only Secret, Size and Timeout.
func Probe(ctx context.Context, o Options, r *config.Repository) (string, error) {
	dir, err := os.MkdirTemp("", "perigee-repository-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	g, err := o.newGit(r, dir)
	if err != nil {
		return "", err
	}
	id, err := g.resolveTip(ctx)
	if err != nil || r.Directory == "" {
		return id, err
	}
	if _, err := g.fetch(ctx); err != nil {
		return "", err
	}
	entries, err := g.listEntries(ctx, r.Directory)
	if err != nil {
		return "", err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.path, r.Directory+"/") || e.link && strings.HasPrefix(r.Directory+"/", e.path+"/") {
			return id, nil
		}
	}
	return "", fmt.Errorf("commit %.8s has no directory %s", id, r.Directory)
}

// fetchedRef is the local ref of the downloaded commit.
const fetchedRef = "refs/followed/tip"

// resolveTip returns the ID of the newest commit, without downloading it.
func (g *git) resolveTip(ctx context.Context) (string, error) {
	const peeled = "^{}" // the commit of an annotated tag
	wanted := []string{"HEAD"}
	branch, tag := "refs/heads/"+g.ref, "refs/tags/"+g.ref
	switch {
	case strings.HasPrefix(g.ref, "refs/heads/"), strings.HasPrefix(g.ref, "refs/tags/"):
		wanted = []string{g.ref + peeled, g.ref}
	case g.ref != "":
		wanted = []string{branch, tag + peeled, tag}
	}
	out, err := g.run(ctx, nil, append([]string{"ls-remote", "--quiet", "--", g.url}, wanted...)...)
	if err != nil {
		return "", err
	}
	ids := map[string]string{}
	for line := range strings.Lines(string(out)) {
		id, name, _ := strings.Cut(strings.TrimSpace(line), "\t")
		ids[name] = id
	}
	// Preferring one would let whoever may create it override the other, however well that is protected.
	if slices.Contains(wanted, branch) && ids[branch] != "" && ids[tag] != "" {
		return "", fmt.Errorf("ref %s is ambiguous, since it is both a branch and a tag: delete one, "+
			"or set ref to %s or %s", g.ref, tag, branch)
	}
	for _, name := range wanted {
		if id := ids[name]; id != "" {
			g.remoteRef, g.format = strings.TrimSuffix(name, peeled), objectFormat(id)
			return id, nil
		}
	}
	if g.ref == "" {
		return "", errors.New("the repository is empty")
	}
	return "", fmt.Errorf("the repository has no branch or tag %s", g.ref)
}

// objectFormat returns Git's name for the hash function that produced an object ID.
func objectFormat(id string) string {
	if len(id) == 2*sha256.Size {
		return "sha256"
	}
	return "sha1"
}

// fetch downloads the commit that resolveTip has found, or a newer one, without its history and, if the server supports
// that, without the content of files.
func (g *git) fetch(ctx context.Context) (*record.Commit, error) {
	if err := g.download(ctx, g.remoteRef, "--filter=blob:none"); err != nil {
		return nil, err
	}
	out, err := g.run(ctx, nil, "log", "-1",
		"--no-show-signature", "--encoding=UTF-8", "--format=%H%x00%an%x00%ct%x00%s", fetchedRef)
	if err != nil {
		return nil, err
	}
	return parseCommit(string(out))
}

// download makes dir a repository with one commit.
func (g *git) download(ctx context.Context, commit string, options ...string) error {
	if _, err := g.run(ctx, nil, "init", "--quiet", "--bare", "--template=", g.dir); err != nil {
		return err
	}
	if _, err := g.run(ctx, nil, "config", "remote.origin.url", g.url); err != nil {
		return err
	}
	if strings.HasPrefix(g.url, "file://") { // the server's side would inherit the limit, which is not meant for it
		if _, err := g.run(ctx, nil, "config", "remote.origin.uploadpack",
			"GIT_ALLOC_LIMIT=0 git-upload-pack"); err != nil {
			return err
		}
	}
	_, err := g.run(ctx, nil, append(append([]string{"fetch", "--quiet", "--depth=1", "--no-tags"}, options...),
		"origin", "+"+commit+":"+fetchedRef)...)
	return err
}

// refetchFull downloads the fetched commit again, with the content of all files.
func (g *git) refetchFull(ctx context.Context) error {
	commit, err := g.run(ctx, nil, "rev-parse", fetchedRef)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(g.dir); err != nil {
		return err
	}
	return g.download(ctx, strings.TrimSpace(string(commit)))
}

func parseCommit(text string) (*record.Commit, error) {
	parts := strings.Split(strings.TrimSpace(text), "\x00")
	if len(parts) != 4 {
		return nil, errors.New("git does not describe the commit as expected")
	}
	var at int64
	if _, err := fmt.Sscan(parts[2], &at); err != nil {
		return nil, fmt.Errorf("the commit has no date: %w", err)
	}
	return &record.Commit{
		Id: parts[0], Author: plain.OneLine(parts[1], 200), At: at * 1000, Message: plain.OneLine(parts[3], 200),
	}, nil
}

const (
	// maxOutput is how much of git's output is kept in memory, in bytes. Longer output is streamed.
	maxOutput = 4 << 20
	// maxAllocation is the largest block of memory that git may allocate, in bytes. It holds one object at a time in
	// such a block, except for large files that are not stored as deltas, which it streams.
	maxAllocation = 128 << 20
)

// prefixWriter keeps the first limit bytes that are written to it, and discards the rest. It must not embed its buffer:
// io.Copy would call the buffer's ReadFrom, and never Write.
type prefixWriter struct {
	limit int
	buf   []byte
}

func (w *prefixWriter) Write(p []byte) (int, error) {
	w.buf = append(w.buf, p[:min(len(p), w.limit-len(w.buf))]...)
	return len(p), nil
}

// run runs git, and returns its output.
func (g *git) run(ctx context.Context, input []byte, args ...string) (out []byte, err error) {
	err = g.stream(ctx, input, func(r *bufio.Reader) (err error) {
		if out, err = io.ReadAll(io.LimitReader(r, maxOutput+1)); len(out) > maxOutput {
			return fmt.Errorf("git %s printed more than %d MiB", args[0], maxOutput>>20)
		}
		return err
	}, args...)
	return out, err
}

// fileTooLarge is the error text of a write beyond the file size limit that stream sets.
const fileTooLarge = "File too large"

// stream runs git, and passes its output to read. If read fails, git is killed. Git runs with a file size limit. Its
// processes ignore SIGXFSZ, so that they report an error instead of dying silently.
func (g *git) stream(ctx context.Context, input []byte, read func(*bufio.Reader) error, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	const wrapper = `trap "" XFSZ; ulimit -f "$1"; shift; exec git "$@"`
	options := []string{"-c", wrapper, "git", fmt.Sprint(g.maxDownload/512 + 1), // in blocks, as POSIX specifies
		"-c", "gc.auto=0", "-c", "maintenance.auto=false", "-c", "fetch.unpackLimit=1", "-c",
		"fetch.negotiationAlgorithm=noop", "-c", "core.askPass=",
		"-c", "core.bigFileThreshold=2m", "-c", "core.deltaBaseCacheLimit=16m", "-c", "pack.threads=1"}
	c := exec.CommandContext(ctx, "/bin/sh", append(append(options, g.login.gitOptions(g.url)...), args...)...)
	c.Dir = filepath.Dir(g.dir)
	c.Env = append(os.Environ(), "GIT_TERMINAL_PROMPT=0", "GIT_ALLOW_PROTOCOL=https:http:ssh:file", "LC_ALL=C",
		"GIT_SSH_COMMAND="+g.sshCommand())
	c.Env = append(c.Env, fmt.Sprint("GIT_ALLOC_LIMIT=", g.maxObject))
	if g.format != "" { // not --object-format, which older versions of git reject even for SHA-1
		c.Env = append(c.Env, "GIT_DEFAULT_HASH="+g.format)
	}
	if _, err := os.Stat(g.dir); err == nil {
		c.Env = append(c.Env, "GIT_DIR="+g.dir)
	}
	c.Env = append(c.Env, g.login.environment()...)
	// Git starts child processes, so kill its whole process group.
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	c.WaitDelay = time.Second
	stdout, pipe := io.Pipe()
	stderr := &prefixWriter{limit: 64 << 10}
	c.Stdin, c.Stdout, c.Stderr = bytes.NewReader(input), pipe, stderr
	if err := c.Start(); err != nil {
		return g.userError(ctx, err, "")
	}
	exited := make(chan error, 1)
	go func() {
		err := c.Wait()
		if err != nil {
			err = g.userError(ctx, err, string(stderr.buf))
		}
		pipe.CloseWithError(err) // so that read fails with git's reason, not with a truncated output
		exited <- err
	}()
	err := read(bufio.NewReaderSize(stdout, 64<<10))
	if err != nil {
		cancel()
	}
	_, _ = io.Copy(io.Discard, stdout) // any error is also sent on exited
	return cmp.Or(err, <-exited)
}

// sshCommand returns the command with which git connects to SSH servers.
func (g *git) sshCommand() string {
	command := "ssh -o BatchMode=yes -o StrictHostKeyChecking=yes -o ConnectTimeout=20"
	if g.knownHosts != "" {
		// ssh splits the value into paths, and replaces what follows a %.
		path := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%").Replace(g.knownHosts)
		command += " -o " + shellQuote(`UserKnownHostsFile="`+path+`"`)
	}
	if g.login.key != "" {
		command += " -o IdentitiesOnly=yes -i " + shellQuote(g.login.key)
	}
	return command
}

// shellQuote returns a path as one word for a shell.
func shellQuote(path string) string { return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'" }
