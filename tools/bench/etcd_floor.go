package main

import (
	"context"
	"net"
	"os"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/internal/harness/bench"
)

// etcdFloor is three processes that run serveEtcdFloor.
func etcdFloor() bench.Service {
	configure := func(s *bench.Server, _ bench.Cluster) (err error) {
		s.Args = []string{"etcd-floor", "-listen", s.Address}
		s.Program, err = os.Executable()
		return err
	}
	ready := func(ctx context.Context, address string) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	return bench.Service{Servers: 3, Configure: configure, Ready: ready}
}

// serveEtcdFloor grants every concurrency.Mutex immediately, and stores nothing. That shows what
// etcd's client and gRPC cost on their own.
func serveEtcdFloor(ctx context.Context, e *bench.Env) error {
	address := e.Flags.String("listen", "", "`address` to serve")
	if err := e.ParseFlags(); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", *address)
	if err != nil {
		return err
	}
	server := grpc.NewServer( // tuned like a node's
		grpc.NumStreamWorkers(128), grpc.StaticStreamWindowSize(1<<20), grpc.StaticConnWindowSize(1<<20))
	floor := &floorServer{}
	pb.RegisterKVServer(server, floor)
	pb.RegisterLeaseServer(server, floor)
	defer context.AfterFunc(ctx, server.Stop)()
	return server.Serve(listener)
}

type floorServer struct {
	pb.UnimplementedKVServer
	pb.UnimplementedLeaseServer
	leases atomic.Int64
}

// floorHeader takes the revision from the clock, so that tokens rise across the three processes.
func floorHeader() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: 1, MemberId: 1, RaftTerm: 1, Revision: time.Now().UnixNano()}
}

func (*floorServer) Txn(_ context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	header := floorHeader()
	owner := &pb.RangeResponse{Header: header, Count: 1}
	for _, c := range r.Compare {
		owner.Kvs = append(owner.Kvs, &mvccpb.KeyValue{Key: c.Key, CreateRevision: header.Revision, Version: 1})
	}
	return &pb.TxnResponse{Header: header, Succeeded: true, Responses: []*pb.ResponseOp{
		{Response: &pb.ResponseOp_ResponsePut{ResponsePut: &pb.PutResponse{Header: header}}},
		{Response: &pb.ResponseOp_ResponseRange{ResponseRange: owner}},
	}}, nil
}

func (*floorServer) DeleteRange(context.Context, *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	return &pb.DeleteRangeResponse{Header: floorHeader(), Deleted: 1}, nil
}

func (s *floorServer) LeaseGrant(_ context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	id := int64(os.Getpid())<<32 + s.leases.Add(1)
	return &pb.LeaseGrantResponse{Header: floorHeader(), ID: id, TTL: r.TTL}, nil
}

func (*floorServer) LeaseRevoke(context.Context, *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	return &pb.LeaseRevokeResponse{Header: floorHeader()}, nil
}

func (*floorServer) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		if err := stream.Send(&pb.LeaseKeepAliveResponse{Header: floorHeader(), ID: r.ID, TTL: idleTTL}); err != nil {
			return err
		}
	}
}
