package fleetbed

import (
	"errors"
	"os"
	"syscall"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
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

func (f *Fleet) newDisk() *Disk {
	dir, err := os.MkdirTemp(f.options.Dir, "disk")
	require.NoError(f.t, err)
	return &Disk{dir: dir, root: dir}
}

// SmallDisk returns an empty disk that Fill can fill. It must be given to a replica.
func (f *Fleet) SmallDisk() *Disk {
	d := f.newDisk()
	var err error
	d.volume, err = volume.New(d.root, smallDiskSize)
	require.NoError(f.t, err)
	d.dir = d.volume.Dir
	return d
}

// TakeDisk takes the disk of a replica that has just been killed, for another replica.
func (r *Replica) TakeDisk() *Disk {
	d := r.disk
	r.disk = nil
	return d
}

// CopyDisk returns a copy of a running replica's disk, as an image of its host would have.
func (f *Fleet) CopyDisk(r *Replica) *Disk {
	d := f.newDisk()
	r.host.Pause()
	defer r.host.Resume()
	kit.Run(f.t, "cp", "--archive", r.disk.dir+"/.", d.dir)
	return d
}

// Fill keeps a replica's SmallDisk full from now on, and makes another replica write so much that
// the full one needs more space. The full one might then exit.
func (f *Fleet) Fill(r, writer *Replica) {
	var err error
	r.full = true
	r.disk.unfill, err = r.disk.volume.Fill()
	require.NoError(f.t, err)
	require.NoError(f.t, writer.process.Signal(syscall.SIGALRM))
}

// discardDisk deletes the disk of a replica that has exited, if it still has one.
func (r *Replica) discardDisk() (err error) {
	d := r.TakeDisk()
	if d == nil {
		return nil
	}
	if d.unfill != nil {
		err = d.unfill()
	}
	if d.volume != nil {
		err = errors.Join(err, d.volume.Unmount())
	}
	return errors.Join(err, os.RemoveAll(d.root))
}
