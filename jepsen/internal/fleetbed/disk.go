//go:build linux

package fleetbed

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"github.com/lockd-io/lockd/test/kit/volume"
)

// smallDiskSize has room for a node's reserve and a few log segments.
const smallDiskSize = 128 << 20

// A Disk is a replica's temporary directory, in which lockd keeps its default data directory.
type Disk struct {
	dir    string         // the replica's TMPDIR
	root   string         // contains dir, or is dir
	volume *volume.Volume // nil unless it can be filled
	unfill func() error   // nil unless it is full
}

func (f *Fleet) newDisk() (*Disk, error) {
	dir, err := os.MkdirTemp(f.options.Scratch, "disk")
	if err != nil {
		return nil, err
	}
	d := &Disk{dir: dir, root: dir}
	f.disks = append(f.disks, d)
	return d, nil
}

// SmallDisk returns an empty disk that Fill can fill.
func (f *Fleet) SmallDisk() (*Disk, error) {
	d, err := f.newDisk()
	if err != nil {
		return nil, err
	}
	if d.volume, err = volume.New(d.root, smallDiskSize); err != nil {
		return nil, err
	}
	d.dir = d.volume.Dir
	return d, nil
}

// TakeDisk takes the disk of a replica that has just been killed, for another replica.
func (r *Replica) TakeDisk() *Disk {
	d := r.disk
	r.disk = nil
	return d
}

// CopyDisk returns a copy of a running replica's disk, as an image of its host would have.
func (f *Fleet) CopyDisk(r *Replica) (*Disk, error) {
	d, err := f.newDisk()
	if err != nil {
		return nil, err
	}
	r.host.Pause()
	defer r.host.Resume()
	if out, err := exec.Command("cp", "--archive", r.disk.dir+"/.", d.dir).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("copy the disk of %v: %w: %s", r, err, out)
	}
	return d, nil
}

// Fill keeps a replica's SmallDisk full from now on, and makes another replica write so much that
// the full one needs more space. The full one might then exit. Fill waits for the writer while it
// makes progress, because until then the full disk might have no effect.
func (f *Fleet) Fill(r, writer *Replica) (err error) {
	r.full = true
	if r.disk.unfill, err = r.disk.volume.Fill(); err != nil {
		return err
	}
	writer.signal(syscall.SIGALRM)
	for percent := 1; percent <= 100 && err == nil; percent++ {
		err = f.await(func() string {
			if writer.State().Flooded < percent {
				return fmt.Sprintf("%v stores no value", writer)
			}
			return ""
		})
	}
	return err
}

// discard deletes a disk that no process uses. It is idempotent.
func (d *Disk) discard() (err error) {
	if d.unfill != nil {
		err = d.unfill()
		d.unfill = nil
	}
	if d.volume != nil {
		err = errors.Join(err, d.volume.Unmount())
	}
	return errors.Join(err, os.RemoveAll(d.root))
}
