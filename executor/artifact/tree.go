package artifact

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path"
	"path/filepath"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/lockfile"
)

// The cache has a key for each combination of an artifact, a reader, and its place in the sandbox:
//
//	trees/KEY.current       the ID of the key's newest tree; locked while that is downloaded
//	trees/KEY.full          as for a file
//	trees/KEY-ID.lock       has a shared lock while the tree is in use; its modification time is the last use
//	trees/KEY-ID/files      what the artifact adds to a sandbox
//	trees/KEY-ID/info       a treeInfo; missing while the tree is incomplete, and once it is known to be damaged
//	trees/KEY-ID/inventory  of files; its modification time is the last full check for damage
//	trees/KEY-ID/synced     marks that the files have reached the disk
//	trees/KEY-ID.part       a tree that is being removed
//
// No ID is used twice. So whatever is deleted, a download neither waits for the users of an earlier tree, nor writes
// into it.
//
// The files belong to the user, since an overlay shows their owner. But only root can enter trees.
const (
	treesDir      = "trees"
	currentSuffix = ".current"
	filesDir      = "files"
	infoFile      = "info"
	inventoryFile = "inventory"
	syncedFile    = "synced"
)

// Tree is a directory with a verified, unpacked artifact. The cache does not evict it before Close.
type Tree struct {
	Dir string
	treeInfo
	file  string // the name of its only file, unless it is an archive
	isNew bool

	// Only a tree in the cache has these.
	files         cachedir.Dir       // Dir, which stays reachable if it is renamed
	inventory     cachedir.Inventory // from the last full check; may be empty
	lock, dirLock *os.File
}

type treeInfo struct {
	treeSummary
	Boot    string `json:"boot"`    // the boot ID of the kernel that has written the files
	Created int64  `json:"created"` // Unix time
}

// treeSummary describes a tree as it was written.
type treeSummary struct {
	Bytes   int64  `json:"bytes"`   // in files
	Entries int    `json:"entries"` // files, links and directories
	Stamp   uint64 `json:"stamp"`   // the sum of stampOf over the entries
}

// blockSize is that of ext4 and XFS by default.
const blockSize = 4096

// diskUsage estimates how much space a tree takes. On average, an entry leaves half a block unused.
func (s treeSummary) diskUsage() int64 { return s.Bytes + int64(s.Entries)*blockSize/2 }

// MaxDiskUsage returns how many bytes a copy takes at most.
func (s treeSummary) MaxDiskUsage() int64 { return s.Bytes + int64(s.Entries)*blockSize }

// treeKey returns the key of the artifact's tree. As with files, each reader must fetch it once.
func (r *request) treeKey() string {
	place := fmt.Sprintf("%q %o", r.name, r.mode)
	if r.format != "" {
		place = fmt.Sprintf("%q %s", path.Dir(r.name), r.format)
	}
	hash := sha256.Sum256([]byte(r.reader + " " + place))
	return fmt.Sprintf("%s/%s-%d-%d-%x", treesDir, r.want, r.owner.UID, r.owner.GID, hash[:12])
}

// fillFunc creates a directory with the files of a tree.
type fillFunc func(dir string) (treeSummary, error)

// openTree returns the tree with a key. If several executors need it at the same time, the first one calls fill, and the
// others wait. Errors of the cache itself are of type *cacheError.
func (c *Cache) openTree(ctx context.Context, key string, fill fillFunc) (*Tree, error) {
	if tree := c.findTree(key); tree != nil {
		return tree, nil
	}
	if err := os.MkdirAll(filepath.Join(c.dir, treesDir), 0o700); err != nil {
		return nil, &cacheError{err}
	}
	current, err := c.lock(ctx, key+currentSuffix, syscall.LOCK_EX)
	if err != nil {
		return nil, err
	}
	defer lockfile.Release(current)
	tree := c.findTree(key) // another executor may have been first
	if tree != nil {
		return tree, nil
	}
	err = c.withRoom(key, func() (err error) {
		tree, err = c.createTree(ctx, key, fill)
		return err
	})
	if err != nil {
		_ = os.Remove(current.Name()) // or Evict does
	}
	return tree, err
}

// currentTree returns the name of a key's newest tree, if that is complete.
func (c *Cache) currentTree(key string) (name string, ok bool) {
	id, err := os.ReadFile(filepath.Join(c.dir, key+currentSuffix))
	name = key + "-" + string(id)
	return name, err == nil && exists(filepath.Join(c.dir, name, infoFile))
}

// findTree returns a key's newest tree, or nil if it is missing or unusable. It never waits.
func (c *Cache) findTree(key string) *Tree {
	name, ok := c.currentTree(key)
	if !ok {
		return nil
	}
	lock, _ := c.tryLock(name+lockSuffix, syscall.LOCK_SH) // createTree reports errors
	if lock == nil {
		return nil
	}
	tree := &Tree{Dir: filepath.Join(c.dir, name, filesDir), lock: lock}
	if err := tree.load(); err != nil {
		log.Printf("artifact cache: %s: %v; downloading it again", name, err)
		tree.Close()
		return nil
	}
	touch(lock.Name())
	touch(filepath.Join(c.dir, key+currentSuffix))
	return tree
}

// load opens an existing tree, and checks it for damage.
func (t *Tree) load() (err error) {
	t.dirLock, err = cachedir.Lock(t.path("."))
	if err != nil {
		return err
	}
	t.treeInfo, err = readTreeInfo(t.path("."))
	if err != nil {
		return err
	}
	t.files.File, err = os.Open(t.Dir)
	if err != nil {
		return err
	}
	if t.mayHaveLostWrites() {
		t.discard()
		return errUnsynced
	}
	t.loadInventory()
	return t.Check()
}

var errUnsynced = errors.New("the machine has restarted before it was synced")

func (t *Tree) mayHaveLostWrites() bool {
	isOfThisBoot := t.Boot != "" && t.Boot == process.BootID()
	return !isOfThisBoot && !exists(t.path(syncedFile))
}

// createTree adds a tree to the cache. The caller has locked the key.
func (c *Cache) createTree(ctx context.Context, key string, fill fillFunc) (*Tree, error) {
	id := rand.Text()
	if err := os.WriteFile(filepath.Join(c.dir, key+currentSuffix), []byte(id), 0o600); err != nil {
		return nil, &cacheError{err}
	}
	name := key + "-" + id
	lock, err := c.lock(ctx, name+lockSuffix, syscall.LOCK_SH)
	if err != nil {
		return nil, err
	}
	tree := &Tree{Dir: filepath.Join(c.dir, name, filesDir), lock: lock, isNew: true}
	if err := tree.create(fill); err != nil {
		tree.Close()
		_, _ = removeUnused(filepath.Join(c.dir, name)) // or Evict does
		return nil, err
	}
	return tree, nil
}

func (t *Tree) create(fill fillFunc) (err error) {
	if err := os.Mkdir(t.path("."), 0o700); err != nil {
		return &cacheError{err}
	}
	t.dirLock, err = cachedir.Lock(t.path("."))
	if err != nil {
		return &cacheError{err}
	}
	t.treeSummary, err = fill(t.Dir)
	if err != nil {
		return blameCache(err)
	}
	t.files.File, err = os.Open(t.Dir)
	if err != nil {
		return &cacheError{err}
	}
	t.Boot = process.BootID()
	t.Created = time.Now().Unix()
	text, _ := json.Marshal(t.treeInfo) // cannot fail
	if err := os.WriteFile(t.path(infoFile), text, 0o600); err != nil {
		return &cacheError{err}
	}
	return nil
}

// path returns the path of a file beside a cached tree's Dir.
func (t *Tree) path(name string) string { return filepath.Join(filepath.Dir(t.Dir), name) }

func readTreeInfo(dir string) (info treeInfo, err error) {
	text, err := os.ReadFile(filepath.Join(dir, infoFile))
	if err == nil {
		err = json.Unmarshal(text, &info)
	}
	return info, err
}

// IsNew reports whether the tree was just added to the cache.
func (t *Tree) IsNew() bool { return t.isNew }

func (t *Tree) isCached() bool { return t.lock != nil }

// Close lets the cache evict the tree.
func (t *Tree) Close() {
	for _, file := range []*os.File{t.files.File, t.dirLock, t.lock} {
		if file != nil {
			_ = lockfile.Release(file) // nothing was written
		}
	}
}
