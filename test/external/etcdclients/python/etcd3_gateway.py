"""etcd3gw, over the JSON gateway. Its lock does not wait."""

from etcd3gw.client import Etcd3Client

from contract import main


def connect(host, port):
    client = Etcd3Client(host, port, api_path="/v3/")
    return client.lock


main(connect)
