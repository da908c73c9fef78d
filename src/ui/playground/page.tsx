/** Starts the page. */
import { render } from "preact";
import { Player } from "./live/player";
import { Page } from "./panels/page-frame";

const root = document.getElementById("page");
if (root === null) throw new Error("the document has no #page element");

const player = new Player();
player.start();
root.replaceChildren();
render(<Page player={player} layoutWorker={document.body.dataset.layoutWorker ?? ""} />, root);
