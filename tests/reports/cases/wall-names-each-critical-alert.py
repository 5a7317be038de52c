"""Six critical alerts in six namespaces have the same external label `cluster`. The wall screen names them all."""
import time

from lib import Hook, Server, alert, alone, check, done, webhook

alone()
server = Server(webhook(Hook()))
names = ["Checkout", "Postgres", "Kafka", "Ingress", "Vault", "Search"]
server.send(*[alert(name + "Down", cluster="prod", namespace=name.lower(), severity="critical") for name in names])
time.sleep(3)
page = server.call("GET", "/alerts?wall=1")[1]
tiles = page[page.index('id="results"'):].split("</form>")[0].replace("<wbr>", "")
missing = [name + "Down" for name in names if name + "Down" not in tiles]
check(not missing, f"no critical alert is left out: {missing}")
done()
