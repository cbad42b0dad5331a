// What clients notice when a node is killed (outage/kill.mjs), when the node of an application fails
// (outage/applications.mjs), or when a site is cut off and returns (outage/site.mjs).
//
// npm run bench -- outage [--seconds 10] [--before 5] [--after 15] [--runs 5] [--clients 32] [--against DIR]
//                         [--no-etcd] [--json]
// npm run bench -- outage --applications [--seconds 10] [--runs 5] [--each 50] [--faults kill hang cut restart] [--json]
// npm run bench -- outage --site [--seconds 10] [--before 20] [--after 60] [--keys 200000] [--changed 0.75]
//                         [--share 0.5 | --rate N] [--zone c] [--chart FILE] [--against DIR] [--no-etcd] [--json]
//
// --help explains the columns.
import { tmpdir } from "node:os";
import { Option } from "commander";
import { npmScript, positiveNumber, wholeNumber } from "../scripts/options.mjs";
import { etcdVersion } from "./lib/clusters/etcd-system.mjs";
import { helpOf, shareOfOne } from "./lib/options.mjs";
import { FAULTS, measureApplications } from "./outage/applications.mjs";
import { measureKills } from "./outage/kill.mjs";
import { measureSiteOutage } from "./outage/site.mjs";
import { ZONES } from "./outage/site-systems.mjs";

const ofSite = (flags, about) => new Option(flags, about).implies({ site: true });
const siteNumber = (flags, about, parser, usual) => ofSite(flags, about).argParser(parser).default(usual);
const ofKill = (flags, about, usual) =>
  new Option(flags, about).argParser(positiveNumber).default(usual).conflicts("site");

const options = npmScript("bench:outage", "What clients notice when a node is killed, or a site is cut off.")
  .option("--seconds <number>", "length of the outage", positiveNumber, 10)
  .option("--before <seconds>", "measured time before the outage (default: 5, with --site 20)", wholeNumber())
  .option("--after <seconds>", "measured time after the return (default: 15, with --site 60)", wholeNumber())
  .option("--dir <path>", "where the nodes keep their data", tmpdir())
  .option("--against <path>", "also measure this built checkout", "")
  .option("--no-etcd", "leave etcd out")
  .addOption(ofKill("--runs <number>", "kills for each system", 5))
  .addOption(ofKill("--clients <number>", "clients during a kill", 32))
  .addOption(new Option("--applications", "Sentinel clients, beside Redis with Sentinel").conflicts("site"))
  .addOption(
    new Option("--faults <name...>", "what happens to their node; cut needs root")
      .choices(Object.keys(FAULTS))
      .default(Object.keys(FAULTS))
      .implies({ applications: true }),
  )
  .addOption(ofKill("--each <number>", "requests per second of each application", 50).implies({ applications: true }))
  .option("--site", "cut one of three sites off; needs root. The options below imply it")
  .addOption(ofSite("--zone <name>", "the site of plogdb that is cut off").choices(ZONES).default("c"))
  .addOption(siteNumber("--keys <number>", "keys of 120 bytes", wholeNumber(), 200_000))
  .addOption(siteNumber("--changed <share>", "keys that are rewritten at once during the outage", shareOfOne, 0.75))
  .addOption(siteNumber("--share <number>", "load, as a share of the system's highest rate", positiveNumber, 0.5))
  .addOption(siteNumber("--rate <number>", "load in requests per second", wholeNumber()).conflicts("share"))
  .addOption(ofSite("--chart <file>", "write an SVG of failures and p99 over time"))
  .addHelpText("after", () => helpOf("bench:outage"))
  .parse()
  .opts();

if (options.applications) await measureApplications(options);
else {
  const etcd = options.etcd ? etcdVersion() : null;
  if (options.etcd && etcd === null)
    console.error("bench:outage: etcd is not installed (Debian: apt-get install etcd-server)");
  if (options.site) await measureSiteOutage({ before: 20, after: 60, ...options }, etcd);
  // 15 s cover the start of the node, and the comparison that the others begin 5 s later.
  else await measureKills({ before: 5, after: 15, ...options }, etcd);
}
